# Prints whether the addresses of a channel exist, until one does, and `engine VERSION` for each engine that it names.
Use-Proxies
foreach ($list in $args) {
  $status = Get-Status $list
  Say "$list $status"
  if ('0 403', '0 404', '0 410' -notcontains $status) { break }
}
if ($status -eq '0 200' -and $list -match '\.json$') {
  $text = [Text.Encoding]::UTF8.GetString((Get-Page $list))
  foreach ($one in [regex]::Matches($text, 'docker-(\d+\.\d+\.\d+[^"/]*)\.zip')) { Say "engine $($one.Groups[1].Value)" }
}
