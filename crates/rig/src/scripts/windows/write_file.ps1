# Writes a file, if it is not so already; its content is the input. Prints `same` or `written`.
param($path, $mode, $owner, $sum)
$private = $mode.EndsWith('00')
if ([IO.File]::Exists($path) -and (Get-Sum $path) -eq $sum) { Say 'same'; exit 0 }
$null = [IO.Directory]::CreateDirectory([IO.Path]::GetDirectoryName($path))
$temp = "$path.launchpad-$PID"
try {
  $file = [IO.File]::Create($temp)
  try {
    # Without a mode, an existing file keeps its permissions.
    if ($private -or -not $mode) { Set-Private $temp }
    while ($null -ne ($piece = Read-Bytes)) { $file.Write($piece, 0, $piece.Length) }
  } finally { $file.Dispose() }
  if ((Get-Sum $temp) -ne $sum) { throw 'the content arrived incomplete' }
  Move-IntoPlace $temp $path $private
} finally { [IO.File]::Delete($temp) }
Say 'written'
