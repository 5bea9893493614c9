# Saves the vendor's installer from $url, or from the input without one. The file is not changed: it may be signed.
function Save-Installer($file, $url, $sum) {
  $null = [IO.Directory]::CreateDirectory([IO.Path]::GetDirectoryName($file))
  if ($url) { $content = Get-Page $url } else { $content = Read-All }
  [IO.File]::WriteAllBytes($file, $content)
  Assert-Installer $file $sum
}
# Ends with status 46, without the file, if $sum names another SHA-256.
function Assert-Installer($file, $sum) {
  $found = Get-Sum $file
  if ($sum -and $found -ne $sum) {
    [IO.File]::Delete($file)
    Complain "the installer has the SHA-256 $found, and not $sum"
    exit 46
  }
}
# Runs the installer, and returns its status. $tell is the function that prints what it says. Sets
# $asks_for_reboot if its output asks for one.
function Start-Installer($file, $switches, $repository, $channel, $tell) {
  $env:DOWNLOAD_URL = $repository
  $env:CHANNEL = $channel
  $global:LASTEXITCODE = 0
  # Standard error stays as it is: redirected, each line of a program there would end the installer.
  & $file @switches 3>&1 4>&1 6>&1 | ForEach-Object {
    if ("$_" -match 'Your machine needs to be rebooted') { $global:asks_for_reboot = $true }
    & $tell "$_"
  }
  if ($?) { 0 } elseif ($LASTEXITCODE) { $LASTEXITCODE } else { 1 }
}
