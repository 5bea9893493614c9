# Removes the data of an engine that is gone, and its settings. $data is where it had them. What no engine has made stays, and
# is printed.
param($data)
$known = 'builder', 'buildkit', 'containerd', 'containers', 'docker.lic', 'docker.pid', 'engine-id', 'image', 'lcow', 'network',
  'panic.log', 'plugins', 'policy', 'runtimes', 'swarm', 'tmp', 'trust', 'volumes', 'windowsfilter'
$settings = "$env:ProgramData\docker\config"
foreach ($name in 'daemon.json', 'key.json') { if ([IO.File]::Exists("$settings\$name")) { [IO.File]::Delete("$settings\$name") } }
if ([IO.Directory]::Exists($settings) -and -not [IO.Directory]::GetFileSystemEntries($settings)) { [IO.Directory]::Delete($settings) }
foreach ($one in Get-ChildItem -LiteralPath $data -Force -ErrorAction SilentlyContinue) {
  if ($known -contains $one.Name) { Remove-Item -LiteralPath $one.FullName -Recurse -Force } else { Say $one.FullName }
}
if ([IO.Directory]::Exists($data) -and -not [IO.Directory]::GetFileSystemEntries($data)) { [IO.Directory]::Delete($data) }
