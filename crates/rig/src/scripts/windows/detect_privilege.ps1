# Prints whether the session has the rights of an administrator: of a filtered token (User Account Control), the
# group alone would say so.
$me = New-Object Security.Principal.WindowsPrincipal ([Security.Principal.WindowsIdentity]::GetCurrent())
if ($me.IsInRole([Security.Principal.WindowsBuiltInRole]::Administrator)) { Say 'administrator' } else { Say "none`nwindows> filtered" }
