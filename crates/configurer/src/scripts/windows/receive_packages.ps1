# Unpacks the archive that is its input into $directory. If that fails, the directory is removed.
param($directory)
$archive = "$directory\packages.tar"
try {
  $null = [IO.Directory]::CreateDirectory($directory)
  $file = [IO.File]::Create($archive)
  try { while ($null -ne ($piece = Read-Bytes)) { $file.Write($piece, 0, $piece.Length) } } finally { $file.Dispose() }
  & "$env:SystemRoot\System32\tar.exe" -xf $archive -C $directory
  if ($LASTEXITCODE -ne 0) { throw 'the packages cannot be unpacked' }
  [IO.File]::Delete($archive)
} catch {
  Remove-OwnPath $directory
  throw
}
