# Removes all containers, images and volumes of an engine that is about to go: it alone can remove its layers.
$found = @(Run-Docker ps -aq)
if ($LASTEXITCODE -ne 0) { exit 0 }
if ($found) { $null = Run-Docker rm -f @found }
$said = Run-Docker system prune --volumes --all -f
if ($LASTEXITCODE -ne 0) { Complain ($said -join "`n"); exit 1 }
