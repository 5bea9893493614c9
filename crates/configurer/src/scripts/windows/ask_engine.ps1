# Asks the engine over its pipe, and returns the status and the text of its answer. With HTTP/1.0 the engine closes the
# pipe at the end of it.
function Ask-Engine($method, $path, $body, $seconds) {
  $pipe = New-Object IO.Pipes.NamedPipeClientStream '.', 'docker_engine', 'InOut', 'Asynchronous'
  try {
    $pipe.Connect(5000)
    $content = (New-Object Text.UTF8Encoding $false).GetBytes([string]$body)
    $head = "$method $path HTTP/1.0`r`nHost: docker`r`nContent-Type: application/json`r`nContent-Length: $($content.Length)`r`n`r`n"
    $request = [byte[]]([Text.Encoding]::ASCII.GetBytes($head) + $content)
    $pipe.Write($request, 0, $request.Length)
    $answer = (New-Object IO.StreamReader $pipe).ReadToEndAsync()
    if (-not $answer.Wait($seconds * 1000)) { throw "no answer within $seconds s" }
    $head, $text = $answer.Result -split "`r`n`r`n", 2
    [int]($head -split ' ')[1]
    [string]$text
  } finally { $pipe.Dispose() }
}
