# Runs text of the user. Its status is that of its last command. With $input_follows, `$input` has the lines of its input.
param($text, $input_follows)
$global:user_block = [ScriptBlock]::Create("$text`n`$global:worked = `$?")
$global:user_lines = @()
if ($input_follows -and ($all = Read-Text)) { $global:user_lines = $all -replace '\r?\n\z' -split '\r?\n' }
# Inside the `try` of start.ps1, an unknown command would end the whole text.
$global:afterwards = {
  $ErrorActionPreference = 'Continue'
  # The text may end with `return`.
  $global:worked = $true
  if ($user_lines.Count) { $user_lines | & $user_block | Out-Default } else { & $user_block | Out-Default }
  # Unlike `[Environment]::Exit`, `exit` lets PowerShell write the errors and warnings that it still holds.
  if ($worked) { exit 0 } elseif ($LASTEXITCODE) { exit $LASTEXITCODE } else { exit 1 }
}
