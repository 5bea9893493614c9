# Removes a file or a directory of launchpad, and the directory above it if that is empty.
param($path)
Remove-OwnPath $path
