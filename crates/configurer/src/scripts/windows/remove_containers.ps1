# Removes containers and volumes, again and again while agents that are just being stopped make new ones. $volumes is how the
# names of the volumes begin, the other arguments are how those of the containers do.
param($volumes)
$filters = @($args | ForEach-Object { '--filter'; "name=^/$_" })
# `$found` must be an array: `@found` would pass a single id letter by letter, and each letter matches other containers.
for ($left = 30; $left; $left--) {
  $found = @(Run-Docker ps -aq @filters)
  if ($LASTEXITCODE -ne 0) { Complain ($found -join "`n"); exit 1 }
  if (-not $found) { break }
  $null = Run-Docker rm -f @found
  Start-Sleep 1
}
$listed = @(Run-Docker volume ls -q --filter "name=$volumes")
if ($LASTEXITCODE -ne 0) { Complain ($listed -join "`n"); exit 1 }
$found = @($listed | Where-Object { $_.StartsWith($volumes) })
if ($found) { $null = Run-Docker volume rm --force @found }
