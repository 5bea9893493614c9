# Prints a file as it is. Status 44: there is none.
param($path)
if (-not [IO.File]::Exists($path)) { exit 44 }
$file = New-Object IO.FileStream $path, 'Open', 'Read', 'ReadWrite, Delete'
$out = [Console]::OpenStandardOutput()
try { $file.CopyTo($out) } finally { $file.Dispose(); $out.Flush() }
