# Lets the engine check its new settings, which are the input. One before version 23 cannot, and has no objection.
$engine = "$env:ProgramFiles\Docker\dockerd.exe"
if (-not [IO.File]::Exists($engine)) { exit 0 }
$file = "$env:ProgramFiles\launchpad\settings-$PID.json"
$null = [IO.Directory]::CreateDirectory("$env:ProgramFiles\launchpad")
try {
  [IO.File]::WriteAllText($file, '')
  Set-Private $file
  [IO.File]::WriteAllText($file, (Read-Text))
  $ErrorActionPreference = 'Continue'
  $said = (& $engine --validate --config-file $file 2>&1 | ForEach-Object { "$_" }) -join "`n"
  $status = $LASTEXITCODE
} finally { [IO.File]::Delete($file) }
if ($status -eq 0 -or $said -match 'unknown flag: --validate') { exit 0 }
Complain $said.Replace($file, "$env:ProgramData\docker\config\daemon.json")
exit 1
