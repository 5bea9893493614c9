# Ends a process and all that it has started.
param($id)
# Otherwise, version 5.1 throws if a redirected program writes to standard error.
$ErrorActionPreference = 'Continue'
taskkill.exe /T /F /PID $id 2>&1 | Out-Null
