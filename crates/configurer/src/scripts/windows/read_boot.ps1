# Prints when the host was booted.
Say "booted $(Get-Boot)"
