# Sets and removes variables of the machine; the input says which, as JSON. An engine that runs reads its proxies when it is
# restarted: a file tells later runs that they have changed.
$change = Read-Text | ConvertFrom-Json
foreach ($one in $change.set.PSObject.Properties) { [Environment]::SetEnvironmentVariable($one.Name, $one.Value, 'Machine') }
foreach ($name in $change.unset) { [Environment]::SetEnvironmentVariable($name, [NullString]::Value, 'Machine') }
if ($change.proxies) {
  $null = [IO.Directory]::CreateDirectory("$env:ProgramFiles\launchpad")
  [IO.File]::WriteAllText("$env:ProgramFiles\launchpad\proxies-changed", '')
}
