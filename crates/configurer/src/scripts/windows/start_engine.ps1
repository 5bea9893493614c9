# Starts the engine with the host, and now, and waits until it answers. $how is `start` or `restart`. If it does not start,
# its last words are printed. Status 3010: the feature that it needs is there after a reboot.
param($how)
try {
  Set-Service docker -StartupType Automatic
  if ($how -eq 'restart') { Restart-Service docker -Force } else { Start-Service docker }
  for ($left = 60; ; $left--) {
    try { $status, $text = Ask-Engine 'GET' '/version' '' 10; break } catch { if ($left -le 0) { throw } }
    Start-Sleep 2
  }
} catch {
  if ("$((Get-WindowsOptionalFeature -Online -FeatureName Containers).State)" -match 'Pending') {
    Say "booted $(Get-Boot)"
    exit 3010
  }
  $said = Get-EventLog Application -Source docker -Newest 20 -ErrorAction SilentlyContinue
  $said | Sort-Object Index | ForEach-Object { Complain $_.Message }
  throw
}
