# Prints the facts of a host as JSON, below a header like those of discover.sh; changes nothing.
# $mark begins each header, $data is where the engine keeps its data. $paths has one path on each line.
# The others matter on Linux only.
param($mark, $mode, $port, $data, $installers, $replica_port, $brief, $paths)
# Missing facts must be `$null`: version 5.1 writes "no output" as `{}`.
function Read-File($path) { if ([IO.File]::Exists($path)) { [IO.File]::ReadAllText($path) } else { $null } }
function Get-Seconds($time) { ($time.ToUniversalTime() - [datetime]'1970-01-01').TotalSeconds }
function Get-Changed($path) { if ([IO.File]::Exists($path)) { Get-Seconds ([IO.File]::GetLastWriteTime($path)) } else { $null } }
if ($data -notmatch '^[A-Za-z]:') { $data = "$env:ProgramData\docker" }
$settings = "$env:ProgramData\docker\config\daemon.json"
$own = "$env:ProgramFiles\launchpad"
$me = [Security.Principal.WindowsIdentity]::GetCurrent()
$is_administrator = (New-Object Security.Principal.WindowsPrincipal $me).IsInRole([Security.Principal.WindowsBuiltInRole]::Administrator)
$system = Get-CimInstance Win32_OperatingSystem
$network = [Net.NetworkInformation.IPGlobalProperties]::GetIPGlobalProperties()
$fqdn = try { [Net.Dns]::GetHostEntry('').HostName } catch { '' }
$finds_itself = try { [bool][Net.Dns]::GetHostAddresses('localhost') } catch { $false }
$places = @(foreach ($place in $data, "$env:SystemDrive\") {
  $drive = New-Object IO.DriveInfo ([IO.Path]::GetPathRoot($place))
  if ($drive.IsReady) { @{ path = $place; drive = $drive.Name; free = $drive.AvailableFreeSpace } }
})
$addresses = @(foreach ($one in [Net.NetworkInformation.NetworkInterface]::GetAllNetworkInterfaces()) {
  if ($one.OperationalStatus -ne 'Up' -or $one.NetworkInterfaceType -eq 'Loopback') { continue }
  $with = $one.GetIPProperties()
  foreach ($at in $with.UnicastAddresses) {
    if ($at.Address.IsIPv6LinkLocal -or "$($at.Address)".StartsWith('169.254.')) { continue }
    @{ interface = $one.Name; address = "$($at.Address)"; has_gateway = [bool]$with.GatewayAddresses.Count }
  }
})
$service = Get-Service docker -ErrorAction SilentlyContinue
$process = Get-Process dockerd -ErrorAction SilentlyContinue | Select-Object -First 1
$answers = @()
if ($process) {
  foreach ($path in '/info', '/containers/json?all=1&filters=%7B%22name%22:%5B%22%5E/ucp%22,%22%5E/k8s_%22%5D%7D') {
    try {
      $status, $text = Ask-Engine 'GET' $path '' 20
      $answers += $text.Trim(), "$status http://localhost$path"
    } catch { $answers += "$_"; break }
  }
}
$owned = Read-File "$own\owned.json"
$licenses = @{}
foreach ($path in @("$data\docker.lic") + @([regex]::Matches("$owned", '"([^"]+docker\.lic)"') | ForEach-Object { $_.Groups[1].Value.Replace('\\', '\') })) {
  if ([IO.File]::Exists($path)) { $licenses[$path] = Get-Sum $path }
}
# The same lines as the part `paths` of discover.sh, without what Windows does not have.
function Get-PathState($path) {
  if ([IO.Directory]::Exists($path)) { return 'directory' }
  if ([IO.File]::Exists($path)) {
    if ([IO.File]::GetAttributes($path).HasFlag([IO.FileAttributes]::ReparsePoint)) { return 'link' }
    return "file:$(Get-Sum $path)"
  }
  $missing = 0
  $above = [IO.Path]::GetDirectoryName($path)
  while ($above -and -not [IO.Directory]::Exists($above)) {
    if ([IO.File]::Exists($above)) { return 'blocked' }
    $missing++
    $above = [IO.Path]::GetDirectoryName($above)
  }
  if ($above) { "absent:$missing" } else { 'blocked' }
}
$states = @(foreach ($path in "$paths".Split("`n")) {
  if ($path -match '^[A-Za-z]:') { try { "$(Get-PathState $path)`t$path" } catch { "unreadable`t$path" } }
})
$facts = @{
  login = $me.Name; is_administrator = $is_administrator
  hostname = $network.HostName; fqdn = $fqdn; finds_itself = $finds_itself
  caption = $system.Caption; version = $system.Version; architecture = $env:PROCESSOR_ARCHITECTURE
  now = Get-Seconds (Get-Date); booted = Get-Boot
  processors = [int]$env:NUMBER_OF_PROCESSORS; memory = 1024 * $system.TotalVisibleMemorySize
  places = $places; addresses = $addresses; listening = @($network.GetActiveTcpListeners() | ForEach-Object { $_.Port })
  has_engine = [bool]$service; started = if ($process) { Get-Seconds $process.StartTime } else { $null }
  settings = Read-File $settings; settings_changed = Get-Changed $settings
  proxies_changed = Get-Changed "$own\proxies-changed"; repository = Read-File "$own\repository.txt"
  environment = [Environment]::GetEnvironmentVariables('Machine')
  owned = $owned; licenses = $licenses; paths = $states
  has_data = [IO.Directory]::Exists("$data\windowsfilter") -or [IO.Directory]::Exists("$data\image")
  leftovers = @(Get-ChildItem "$own\docker-config-*", "$own\packages-*" -ErrorAction SilentlyContinue |
    ForEach-Object { $_.FullName })
  answers = $answers
}
Say "$mark windows 0`n$($facts | ConvertTo-Json -Compress -Depth 4)`n$mark end 0"
