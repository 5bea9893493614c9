# Removes the temporary files that killed writes of its arguments have left.
foreach ($path in $args) {
  $pattern = '^' + [regex]::Escape([IO.Path]::GetFileName($path)) + '\.launchpad-\d+$'
  foreach ($one in Get-ChildItem -LiteralPath ([IO.Path]::GetDirectoryName($path)) -Force -ErrorAction SilentlyContinue) {
    if ($one.Name -match $pattern) { Remove-Item -LiteralPath $one.FullName -Recurse -Force }
  }
}
