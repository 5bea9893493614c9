# Removes a file or a directory of launchpad, and the directory above it if that is empty.
function Remove-OwnPath($path) {
  if (Test-Path -LiteralPath $path) { Remove-Item -LiteralPath $path -Recurse -Force }
  $above = [IO.Path]::GetDirectoryName($path)
  if ([IO.Directory]::Exists($above) -and -not [IO.Directory]::GetFileSystemEntries($above)) { [IO.Directory]::Delete($above) }
}
