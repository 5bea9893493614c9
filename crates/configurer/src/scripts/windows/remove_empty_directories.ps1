# Removes those of its arguments that are empty directories.
foreach ($path in $args) {
  if ([IO.Directory]::Exists($path) -and -not [IO.Directory]::GetFileSystemEntries($path)) { [IO.Directory]::Delete($path) }
}
