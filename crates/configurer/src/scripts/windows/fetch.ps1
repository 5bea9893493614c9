# Lets requests go through the proxy for HTTPS that the environment names: Windows itself has other settings for it.
function Use-Proxies {
  [Net.ServicePointManager]::SecurityProtocol = [Net.SecurityProtocolType]::Tls12
  $address = $env:HTTPS_PROXY
  if (-not $address) { return }
  if ($address -notmatch '://') { $address = "http://$address" }
  $address = [Uri]$address
  $proxy = New-Object Net.WebProxy "http://$($address.Authority)", $true
  if ($address.UserInfo) {
    $user, $password = $address.UserInfo -split ':', 2 | ForEach-Object { [Uri]::UnescapeDataString($_) }
    $proxy.Credentials = New-Object Net.NetworkCredential $user, $password
  }
  $names = "$env:NO_PROXY" -split ',' | ForEach-Object { $_.Trim().TrimStart('*') } | Where-Object { $_ }
  $proxy.BypassList = @($names | ForEach-Object { [regex]::Escape($_) })
  [Net.WebRequest]::DefaultWebProxy = $proxy
}
function New-Request($url) {
  $request = [Net.WebRequest]::Create($url)
  $request.Timeout = 30000
  $login = [Uri]::UnescapeDataString(([Uri]$url).UserInfo)
  if ($login) { $request.Headers['Authorization'] = 'Basic ' + [Convert]::ToBase64String([Text.Encoding]::UTF8.GetBytes($login)) }
  $request
}
# Returns the content of a page.
function Get-Page($url) {
  $answer = (New-Request $url).GetResponse()
  $all = New-Object IO.MemoryStream
  try { $answer.GetResponseStream().CopyTo($all) } finally { $answer.Close() }
  , $all.ToArray()
}
# Returns 0 and the HTTP status of a page, or 1 and why there is none.
function Get-Status($url) {
  $request = New-Request $url
  try {
    "0 $([int]$request.GetResponse().StatusCode)"
  } catch {
    $answer = $_.Exception.InnerException.Response
    if ($answer) { "0 $([int]$answer.StatusCode)" } else { "1 $($_.Exception.GetBaseException().Message)" }
  } finally { $request.Abort() }
}
