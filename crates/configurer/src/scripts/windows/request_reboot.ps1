# Lets the host reboot in a moment. Sessions may lack the right to do that, and the system has it. The task has no trigger,
# and removes itself: it runs once.
$line = '/c shutdown.exe /r /f /t 5 & schtasks.exe /delete /tn launchpad-reboot /f'
$action = New-ScheduledTaskAction -Execute "$env:SystemRoot\System32\cmd.exe" -Argument $line
$system = New-ScheduledTaskPrincipal -UserId 'SYSTEM' -RunLevel Highest
$null = Register-ScheduledTask -TaskName 'launchpad-reboot' -Action $action -Principal $system -Force
Start-ScheduledTask -TaskName 'launchpad-reboot'
