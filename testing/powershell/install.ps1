# Stands in for the vendor's installer: its switches, its messages on several streams, and its ways to ask for a reboot.
#
# A package is a text: its name and its version. If the state `installer` is `old`, the installer asks for a reboot only in
# words, as version 1.0.11 does.
[CmdletBinding(PositionalBinding = $false)]
param([switch]$Uninstall, [switch]$Offline, [switch]$DownloadOnly, [string]$OfflinePackagesPath)
$ErrorActionPreference = 'Stop'
function Get-Text($name) {
  $url = "$env:DOWNLOAD_URL/win/static/$($env:CHANNEL.ToLower())/x86_64/$name"
  Write-Verbose "Downloading $url"
  [System.IO.StreamReader]::new([Net.WebRequest]::Create($url).GetResponse().GetResponseStream()).ReadToEnd()
}
function Get-Package($name) {
  if ($Offline) { return [IO.File]::ReadAllText("$OfflinePackagesPath\$name.zip") }
  Get-Text ([regex]::Matches((Get-Text index.json), "$($name.ToLower())-[\d.]+\.zip")[-1].Value)
}
$programs = [StandIn]::Map("$env:ProgramFiles\Docker")
if ($Uninstall) {
  if (-not (Get-State version)) { 'Uninstall - package Docker does not exist'; exit }
  Stop-Service docker
  Set-State version ''
  [System.IO.Directory]::Delete($programs, $true)
  Send-Event uninstall
  'Uninstalled package Docker'
  exit
}
if ($DownloadOnly) {
  foreach ($name in 'Docker', 'Containerd') {
    [IO.File]::WriteAllText("$OfflinePackagesPath\$name.zip", (Get-Package $name))
    "Download of package $name finished"
  }
  exit
}
$version = (Get-Package Docker).Trim().Split(' ')[1]
if ((Get-State feature) -ne 'Enabled') { Set-State feature EnablePending }
Stop-Service docker
if (-not (Get-State version)) {
  $null = [IO.Directory]::CreateDirectory($programs)
  foreach ($name in 'docker', 'docker.exe', 'dockerd.exe') {
    $null = [System.IO.File]::CreateSymbolicLink("$programs/$name", "$env:WINDOWS_STAND_INS/program")
  }
}
Set-State version $version
Send-Event install $version
Write-Host "Installed Docker $version"
if ((Get-State feature) -eq 'Enabled') { Start-Service docker; return }
Write-Warning 'Your machine needs to be rebooted now. Installed packages will not work without reboot.'
if ((Get-State installer) -ne 'old') { exit 3010 }
