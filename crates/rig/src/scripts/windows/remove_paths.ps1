# Removes its arguments, files and whole directories; what is not there is no error.
foreach ($path in $args) {
  if (Test-Path -LiteralPath $path) { Remove-Item -LiteralPath $path -Recurse -Force }
}
