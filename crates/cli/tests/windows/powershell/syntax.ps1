# Reads a JSON object of names and scripts, and prints a line for each construct that fails under Windows PowerShell 5.1.
using namespace System.Management.Automation.Language
$ErrorActionPreference = 'Stop'
$new_operators = 'AndAnd', 'OrOr', 'QuestionQuestion', 'QuestionQuestionEquals', 'QuestionDot', 'QuestionLBracket', 'Clean'
$new_parameters = 'AsArray', 'AsByteStream', 'AsHashtable', 'EnumsAsStrings', 'NoEnumerate', 'Parallel', 'Stable'
$new_variables = 'IsCoreCLR', 'IsLinux', 'IsMacOS', 'IsWindows', 'PSStyle', 'PSNativeCommandArgumentPassing'

# Returns whether a block around a node sets the preference to `Continue` before it.
function Test-Continues($node) {
  for ($block = $node.Parent; $block; $block = $block.Parent) {
    if ($block -isnot [ScriptBlockAst]) { continue }
    $is_before = { "$args" -eq "`$ErrorActionPreference = 'Continue'" -and $args[0].Extent.StartOffset -lt $node.Extent.StartOffset }
    if ($block.Find($is_before, $false)) { return $true }
  }
  $false
}

function Get-Problem($node) {
  if ($node -is [TernaryExpressionAst] -or ($node -is [PipelineAst] -and $node.Background)) { 'operator of version 7' }
  if ($node -is [CommandParameterAst] -and $node.ParameterName -in $new_parameters) { 'parameter of version 7' }
  if ($node -is [VariableExpressionAst] -and $node.VariablePath.UserPath -in $new_variables) { 'variable of version 7' }
  if ($node -is [CommandAst] -and $node.GetCommandName() -eq 'param') { '`param` is not the first statement' }
  # PowerShell/PowerShell#5763
  if ($node -is [AssignmentStatementAst] -and "$($node.Left)" -eq '$OutputEncoding') { 'local encoding is ignored' }
  # about_Preference_Variables: since 7.2, redirected lines of programs are not affected by the preference.
  if ($node -is [RedirectionAst] -and $node.FromStream -in 'Error', 'All' -and -not (Test-Continues $node)) { 'standard error throws' }
}

foreach ($script in ([Console]::In.ReadToEnd() | ConvertFrom-Json).PSObject.Properties) {
  $tokens = $errors = $null
  $tree = [Parser]::ParseInput($script.Value, [ref]$tokens, [ref]$errors)
  foreach ($one in $errors) { "$($script.Name): $($one.Message)" }
  foreach ($token in $tokens) {
    $is_new = $token.Kind -in $new_operators -or
      ($token.Kind -eq 'Number' -and $token.Text -match '^0b|(u|y|s|n|ul)([kmgtp]b)?$') -or
      ($token.Kind -in 'StringExpandable', 'HereStringExpandable' -and $token.Text -cmatch '`(e|u\{)')
    if ($is_new) { "$($script.Name): syntax of version 7: $token" }
  }
  foreach ($node in $tree.FindAll({ $true }, $true)) {
    foreach ($problem in Get-Problem $node) { "$($script.Name): ${problem}: $node" }
  }
}
