# Returns the SHA-256 of a file. `Get-FileHash` is missing on some installations.
function Get-Sum($file) {
  $stream = New-Object IO.FileStream $file, 'Open', 'Read', 'ReadWrite, Delete'
  try { $hash = [Security.Cryptography.SHA256]::Create().ComputeHash($stream) } finally { $stream.Dispose() }
  [BitConverter]::ToString($hash).Replace('-', '').ToLowerInvariant()
}
