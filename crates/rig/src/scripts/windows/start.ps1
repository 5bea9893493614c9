# Runs the script that comes on standard input. Comments and indentation are not sent.
#
# Lines: a mark; the script; what it is called with, as JSON; its input. All but the mark are UTF-8 in base64, so
# that no code page can change them. PowerShell itself reads standard input, and has the lines in `$input`.
$ErrorActionPreference = 'Stop'
$ProgressPreference = 'SilentlyContinue'
try { [Console]::OutputEncoding = New-Object Text.UTF8Encoding $false } catch { }
# With code page 65001, the input of each child would begin with a byte order mark.
try { if ([Console]::InputEncoding.GetPreamble()) { [Console]::InputEncoding = New-Object Text.UTF8Encoding $false } } catch { }
$stdin = $input
# PowerShell keeps all lines that have arrived in memory, so launchpad waits for receipts (crates/rig/src/command/window.rs).
function Read-Bytes {
if (-not $stdin.MoveNext()) { return }
if (++$global:lines_read % 16 -eq 0) { [Console]::Error.Write("$receipt+") }
# Lines are large objects, which .NET collects late.
if ($lines_read % 256 -eq 0) { [GC]::Collect() }
, [Convert]::FromBase64String($stdin.Current)
}
function Read-All {
$all = New-Object IO.MemoryStream
while ($null -ne ($piece = Read-Bytes)) { $all.Write($piece, 0, $piece.Length) }
, $all.ToArray()
}
function Read-Text { [Text.Encoding]::UTF8.GetString((Read-All)) }
function Say($text) { [Console]::Out.Write("$text`n") }
function Complain($text) { [Console]::Error.Write("$text`n") }
$null = $stdin.MoveNext()
$mark = $stdin.Current
$receipt = "$([char]6)$mark"
$script, $with = 1, 2 | ForEach-Object { [Text.Encoding]::UTF8.GetString((Read-Bytes)) }
$with = $with | ConvertFrom-Json
$env:Path = ('Machine', 'User' | ForEach-Object { [Environment]::GetEnvironmentVariable('Path', $_) }) -join ';'
foreach ($one in $with.environment.PSObject.Properties) { [Environment]::SetEnvironmentVariable($one.Name, $one.Value) }
Say "$mark $PID"
Complain $mark
$arguments = @($with.arguments)
try { & ([ScriptBlock]::Create($script)) @arguments | Out-Default } catch { Complain $_; [Environment]::Exit(1) }
# After `exit`, PowerShell waits for more input or for its end. The last receipt lets launchpad send the rest.
finally { [Console]::Error.Write("$receipt.") }
if ($afterwards) { & $afterwards }
[Environment]::Exit(0)
