# Returns when the host was booted, in seconds since 1970.
function Get-Boot {
  $booted = (Get-CimInstance Win32_OperatingSystem).LastBootUpTime.ToUniversalTime()
  [long]($booted - [datetime]'1970-01-01').TotalSeconds
}
