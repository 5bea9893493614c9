# Runs a program with its input, and ends with its status. Its output is not touched. What is no program may be a
# command of PowerShell: $text is then run.
param($program, $line, $text)
$found = Get-Command -Name $program -CommandType Application -ErrorAction SilentlyContinue | Select-Object -First 1
if (-not $found) {
  if (-not $text) { Complain "there is no program `"$program`""; [Environment]::Exit(9009) }
  $ErrorActionPreference = 'Continue'
  # `exit` would wait for more input, and `[Environment]::Exit` drops the messages that PowerShell still holds.
  & ([ScriptBlock]::Create("$text`n`$global:worked = `$?")) 2>&1 3>&1 4>&1 5>&1 | ForEach-Object {
    if ($_ -is [Management.Automation.ErrorRecord]) { Complain $_ }
    elseif ($_ -is [Management.Automation.InformationalRecord]) { Complain "$($_.GetType().Name.Replace('Record', '').ToUpperInvariant()): $_" }
    else { , $_ }
  } | Out-Default
  [Environment]::Exit([int](-not $worked))
}
$start = New-Object Diagnostics.ProcessStartInfo $found.Path, $line
$start.UseShellExecute = $false
$start.RedirectStandardInput = $true
$start.WorkingDirectory = (Get-Location).ProviderPath
$process = [Diagnostics.Process]::Start($start)
# A program may end before its input does.
$end = 'param($process) $process.WaitForExit(); [Environment]::Exit($process.ExitCode)'
$watcher = [PowerShell]::Create().AddScript($end).AddArgument($process)
$watching = $watcher.BeginInvoke()
$to = $process.StandardInput.BaseStream
try {
  while ($null -ne ($piece = Read-Bytes)) { $to.Write($piece, 0, $piece.Length); $to.Flush() }
  $to.Close()
} catch [IO.IOException] {
  # The program has ended, and its status says why.
}
# Only the watcher reads the status: `Process` is not thread-safe, and a second reader can get 0.
$watcher.EndInvoke($watching)
throw 'cannot read the exit status of the program'
