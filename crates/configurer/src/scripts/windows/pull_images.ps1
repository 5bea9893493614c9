# Pulls images that are not there. $login is the directory of this run's logins, if there are any. A registry that is slow or
# limits the rate is asked again with a growing pause, one that refuses is not.
param($login)
if ($login) { $env:DOCKER_CONFIG = $login }
$refusals = 'pull access|manifest unknown|no matching manifest|unauthorized|no basic auth|: not found|not enough space'
foreach ($image in $args) {
  $null = Run-Docker image inspect $image
  if ($LASTEXITCODE -eq 0) { continue }
  for ($try = 1; ; $try++) {
    $said = (Run-Docker pull $image) -join "`n"
    if ($LASTEXITCODE -eq 0) { break }
    $is_limited = $said -match 'toomanyrequests|429 Too Many Requests'
    if ($try -ge 8 -or ($try -ge 5 -and -not $is_limited) -or $said -match $refusals) { Complain "${image}: $said"; exit 1 }
    if ($is_limited) { Start-Sleep ($try * 15) } else { Start-Sleep ($try * $try) }
  }
}
