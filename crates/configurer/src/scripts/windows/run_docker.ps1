# Runs the docker command, and returns what it prints; its status is in $LASTEXITCODE. The path of a login from before the
# install does not have it.
function Run-Docker {
  $ErrorActionPreference = 'Continue'
  if (-not [IO.File]::Exists("$env:ProgramFiles\Docker\docker.exe")) { $global:LASTEXITCODE = 9009; return 'docker.exe is not installed' }
  & "$env:ProgramFiles\Docker\docker.exe" @args 2>&1 | ForEach-Object { "$_" }
}
