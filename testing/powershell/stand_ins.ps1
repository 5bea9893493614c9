# Makes pwsh on Linux look like Windows PowerShell 5.1 on a server. It runs before the bootstrap of launchpad.
$null = New-PSDrive C FileSystem "$env:WINDOWS_ROOT/c" -Scope Global
$ExecutionContext.SessionState.Path.SetLocation('C:\Users\Administrator') > $null
Set-Variable HOME 'C:\Users\Administrator' -Force -Scope Global
$PSStyle.OutputRendering = 'PlainText'
$PSStyle.Formatting.Error = ''
[StandIn]::LogIn()

# 5.1 does not escape quotes in the arguments of programs, and drops empty ones (about_Parsing).
$PSNativeCommandArgumentPassing = 'Legacy'
# 5.1 pipes ASCII to programs (about_Character_Encoding).
$OutputEncoding = [Text.Encoding]::ASCII
# With code page 65001, the input encoding of .NET Framework has a byte order mark (dotnet/runtime#28929).
if ($env:WINDOWS_CODE_PAGE -eq '65001') { [Console]::InputEncoding = [Text.UTF8Encoding]::new($true) }
# 5.1 writes "no output" as `{}` (PowerShell/PowerShell#9231).
function ConvertTo-Json {
  param([Parameter(ValueFromPipeline)]$InputObject, [switch]$Compress, $Depth = 2)
  process { Microsoft.PowerShell.Utility\ConvertTo-Json ([StandIn]::AsInVersion5($InputObject)) -Compress:$Compress -Depth $Depth }
}

function Get-State($name) { [StandIn]::State($name) }
function Set-State($name, $text) { [System.IO.File]::WriteAllText("$env:WINDOWS_ROOT/$name", $text) }
# Reports a change to the owner of the engine, and returns its refusal.
function Send-Event {
  [StandIn]::Note("event $args")
  if ($env:WINDOWS_HOOK) { [StandIn]::RunHook($args) }
}

# Linux removes files that are open, and Windows does not.
if (Get-State c/locked) {
  function Remove-Item($LiteralPath) {
    Write-Error "The process cannot access the file '$LiteralPath' because it is being used by another process."
  }
}
function Get-ChildItem {
  foreach ($one in Microsoft.PowerShell.Management\Get-ChildItem @args) {
    $one.PSObject.Properties.Add([psnoteproperty]::new('FullName', [StandIn]::Unmap($one.FullName)))
    $one
  }
}
function Get-CimInstance($ClassName) {
  [pscustomobject]@{
    Caption = 'Microsoft Windows Server 2022 Datacenter'; Version = '10.0.20348'; TotalVisibleMemorySize = [uint64]16776692
    LastBootUpTime = [DateTimeOffset]::FromUnixTimeSeconds((Get-State booted)).LocalDateTime
  }
}
function Get-Service {
  [CmdletBinding()] param($Name)
  if ($Name -ne 'docker' -or -not (Get-State version)) { Write-Error "Cannot find any service with service name '$Name'."; return }
  [pscustomobject]@{ Status = if (Get-State running) { 'Running' } else { 'Stopped' }; Name = $Name; DisplayName = 'Docker Engine' }
}
function Set-Service($Name, $StartupType) { $null = Get-Service $Name }
function Start-Service($Name) {
  if (-not (Get-Service $Name) -or (Get-State running)) { return }
  $refusal = if ((Get-State feature) -eq 'Enabled') { Send-Event start } else { 'failed to load vmcompute.dll' }
  Set-State log $refusal
  if ($refusal) { Write-Error "Failed to start service 'Docker Engine (docker)'."; return }
  $null = [IO.Directory]::CreateDirectory("$env:ProgramData\docker\windowsfilter")
  Set-State running ([DateTime]::UtcNow.ToString('o'))
  $null = [System.IO.File]::CreateSymbolicLink("$env:WINDOWS_ROOT/CoreFxPipe_docker_engine", $env:WINDOWS_ENGINE)
}
function Stop-Service($Name, [switch]$Force) {
  if (-not (Get-State running)) { return }
  Set-State running ''
  [System.IO.File]::Delete("$env:WINDOWS_ROOT/CoreFxPipe_docker_engine")
  Send-Event stop
}
function Restart-Service($Name, [switch]$Force) { Stop-Service $Name; Start-Service $Name }
function Get-Process {
  [CmdletBinding()] param($Name)
  if (-not (Get-State running)) { Write-Error "Cannot find a process with the name `"$Name`"."; return }
  [pscustomobject]@{ StartTime = [datetime](Get-State running) }
}
# No source confirms the state after an old installer, so the stand-in reports the least helpful one.
function Get-WindowsOptionalFeature([switch]$Online, $FeatureName) {
  [pscustomobject]@{ State = if ((Get-State installer) -eq 'old') { 'Enabled' } else { Get-State feature } }
}
function Get-EventLog {
  [CmdletBinding()] param($LogName, $Source, [int]$Newest)
  if (-not (Get-State version)) { Write-Error 'No matches found'; return }
  if (Get-State log) { [pscustomobject]@{ Index = 2; TimeGenerated = Get-Date; Message = Get-State log } }
  [pscustomobject]@{ Index = 1; TimeGenerated = Get-Date; Message = 'Starting up' }
}
function New-ScheduledTaskAction($Execute, $Argument) { "$Execute $Argument" }
function New-ScheduledTaskPrincipal($UserId, $RunLevel) { $UserId }
function Register-ScheduledTask($TaskName, $Action, $Principal, [switch]$Force) {
  if (Get-State filtered) { Write-Error 'Access is denied.'; return }
  Set-State "task-$TaskName" $Action
}
function Start-ScheduledTask($TaskName) {
  if ((Get-State "task-$TaskName") -notmatch 'shutdown.exe /r') { Write-Error 'The system cannot find the file specified.'; return }
  Stop-Service docker
  if ((Get-State feature) -eq 'EnablePending') { Set-State feature Enabled }
  Send-Event reboot
  if (Get-State version) { Start-Service docker }
  Set-State booted ([Math]::Max([DateTimeOffset]::Now.ToUnixTimeSeconds(), [long](Get-State booted) + 60))
}
function Get-Date { [DateTime]::Now.AddSeconds([double]$env:WINDOWS_CLOCK) }
# Pauses between retries take a fiftieth of their time.
function Start-Sleep([double]$Seconds) { [Threading.Thread]::Sleep(20 * $Seconds) }
