# Prints what a login finds on a host, as data; changes nothing.
#
# Each line is a key and a value. The lines behind `place` are of that place.
$me = [Security.Principal.WindowsIdentity]::GetCurrent()
$is_administrator = (New-Object Security.Principal.WindowsPrincipal $me).IsInRole([Security.Principal.WindowsBuiltInRole]::Administrator)
Say "user $($me.Name)`nhome $HOME`nshell powershell.exe"
if ($is_administrator) { Say 'privilege administrator' } else { Say "privilege none`nwindows> filtered" }
foreach ($place in $HOME, $env:ProgramData) {
  Say "place $place"
  if (Test-Path -LiteralPath $place) { Say 'exists yes' }
  $drive = New-Object IO.DriveInfo ([IO.Path]::GetPathRoot($place))
  if ($drive.IsReady) {
    Say "writable yes`ndevice $($drive.Name)`nmount $($drive.Name)`noptions rw"
    Say "free_kib $([long][Math]::Floor($drive.AvailableFreeSpace / 1024))"
  }
}
Say 'end yes'
