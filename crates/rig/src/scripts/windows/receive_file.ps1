# Takes a file. It says first whether there is a file of that size, and with which SHA-256: `there SUM`, or `new`. The
# answer is `keep`, or `send` with the content behind it, and at last its SHA-256; each begins a line of its own.
param($path, $name, $mode, $size)
if ($path -match '^~[\\/]') { $path = $HOME + $path.Substring(1) }
if ($path -match '[\\/]$' -or [IO.Directory]::Exists($path)) {
  # Windows would take such a name for a path, a data stream or a device.
  if ($name -match '[<>:"/\\|?*]|^(CON|PRN|AUX|NUL|COM[1-9]|LPT[1-9])(\.|$)') {
    throw "$name is not a valid file name on Windows; add a name to the target"
  }
  $path = [IO.Path]::Combine($path, $name)
}
$path = [IO.Path]::GetFullPath([IO.Path]::Combine((Get-Location).ProviderPath, $path))
if ([IO.Directory]::Exists($path)) { throw "$path is a directory" }
if ([IO.File]::Exists($path) -and (New-Object IO.FileInfo $path).Length -eq [long]$size) {
  Say "there $(Get-Sum $path)"
} else {
  Say 'new'
}
if ([Text.Encoding]::ASCII.GetString((Read-Bytes)) -eq "keep`n") { Say "same $path"; exit 0 }
$null = [IO.Directory]::CreateDirectory([IO.Path]::GetDirectoryName($path))
$temp = "$path.launchpad-$PID"
try {
  $file = [IO.File]::Create($temp)
  try {
    $piece = Read-Bytes
    while ($null -ne ($next = Read-Bytes)) {
      $file.Write($piece, 0, $piece.Length)
      $piece = $next
    }
  } finally { $file.Dispose() }
  if ($null -eq $piece -or (New-Object IO.FileInfo $temp).Length -ne [long]$size) { throw 'the file arrived incomplete' }
  $arrived = Get-Sum $temp
  if ($arrived -ne [Text.Encoding]::ASCII.GetString($piece).Trim()) { Say $arrived; exit 45 }
  Move-IntoPlace $temp $path $false
} finally { [IO.File]::Delete($temp) }
Say "written $path"
