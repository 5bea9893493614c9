# Logs in to a registry for one run. $directory keeps the login, $server is empty for Docker Hub; the input is the password.
param($directory, $user, $server)
$rules = New-Object Security.AccessControl.DirectorySecurity
$rules.SetSecurityDescriptorSddlForm('D:P(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)')
$null = [IO.Directory]::CreateDirectory("$env:ProgramFiles\launchpad")
$null = [IO.Directory]::CreateDirectory($directory, $rules)
$env:DOCKER_CONFIG = $directory
# Version 5.1 ignores a local value from `New-Object`, and pipes ASCII (PowerShell/PowerShell#5763).
$global:OutputEncoding = [Text.UTF8Encoding]::new($false)
$words = @('login', '--username', $user, '--password-stdin') + @($server | Where-Object { $_ })
$ErrorActionPreference = 'Continue'
$said = Read-Text | & "$env:ProgramFiles\Docker\docker.exe" @words 2>&1 | ForEach-Object { "$_" }
if ($LASTEXITCODE -ne 0) { Complain ($said -join "`n"); exit 1 }
