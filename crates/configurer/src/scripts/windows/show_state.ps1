# Prints what is asked for when something is wrong: each part below a line with the mark and its name. $lines is how many lines
# of each log.
param($mark, $lines)
$ErrorActionPreference = 'Continue'
function Start-Part($name) { Say "`n$mark $name" }
Start-Part 'system.txt'
systeminfo.exe 2>&1 | ForEach-Object { Say "$_" }
Start-Part 'engine.txt'
Run-Docker version | ForEach-Object { Say $_ }
Run-Docker info | ForEach-Object { Say $_ }
Start-Part 'containers.txt'
Run-Docker ps -a --no-trunc | ForEach-Object { Say $_ }
Start-Part 'docker.log'
Get-EventLog Application -Source docker -Newest $lines -ErrorAction SilentlyContinue | Sort-Object Index | ForEach-Object {
  Say "$($_.TimeGenerated.ToString('s')) $($_.Message)"
}
foreach ($name in Run-Docker ps -a --format '{{.Names}}' | Where-Object { $_ -match '^(k8s_)?ucp(-|$)' } | Select-Object -First 100) {
  Start-Part "containers/$name.log"
  Run-Docker logs --timestamps --tail $lines $name | ForEach-Object { Say $_ }
}
