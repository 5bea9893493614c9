# Runs the vendor's installer of the engine, and ends with its status: 3010 and 1641 mean that it has worked, and needs a
# reboot. The last line that it prints is when the host was booted.
#
# $action is `install` or `remove`. $url is where the installer is; without one it is the input. $sum is its SHA-256, if
# that is known. If $packages names a directory, it has the installer and the packages; it is removed afterwards. A host
# keeps the installer of its engine, so that it can remove the engine without a network. Only administrators can write to
# the directory.
param($action, $url, $sum, $repository, $channel, $packages)
$file = "$env:ProgramFiles\launchpad\install.ps1"
$switches = @{ Verbose = $true }
try {
  if ($packages) {
    Assert-Installer "$packages\install.ps1" $sum
    Move-Item -LiteralPath "$packages\install.ps1" -Destination $file -Force
    $switches.Offline = $true
    $switches.OfflinePackagesPath = $packages
  } elseif ($action -eq 'install' -or -not [IO.File]::Exists($file)) {
    Use-Proxies
    Save-Installer "$file.new" $url $sum
    Move-Item -LiteralPath "$file.new" -Destination $file -Force
  }
  if ($action -eq 'remove') { $switches.Uninstall = $true }
  $status = Start-Installer $file $switches $repository $channel 'Say'
} finally {
  if ($packages) { Remove-OwnPath $packages }
}
# Older installers tell it in words only.
if ($status -eq 0 -and $action -eq 'install') {
  if ($asks_for_reboot -or "$((Get-WindowsOptionalFeature -Online -FeatureName Containers).State)" -match 'Pending') { $status = 3010 }
}
if ($status -eq 0 -and $action -eq 'remove') { Remove-OwnPath $file }
Say "booted $(Get-Boot)"
exit $status
