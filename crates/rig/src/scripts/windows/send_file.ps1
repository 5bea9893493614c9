# Prints the SHA-256 of a file and a mode on a line, and then the file as it is. Status 44: there is none.
param($path)
if ($path -match '^~[\\/]') { $path = $HOME + $path.Substring(1) }
$path = [IO.Path]::Combine((Get-Location).ProviderPath, $path)
if ([IO.Directory]::Exists($path)) { Complain "$path is not a file"; exit 44 }
if (-not [IO.File]::Exists($path)) { Complain "there is no $path"; exit 44 }
Say "$(Get-Sum $path) 644"
$file = New-Object IO.FileStream $path, 'Open', 'Read', 'ReadWrite, Delete'
$out = [Console]::OpenStandardOutput()
try { $file.CopyTo($out) } finally { $file.Dispose(); $out.Flush() }
