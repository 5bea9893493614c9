# Prints for each address whether the host reaches it.
Use-Proxies
foreach ($url in $args) { Say "$url $(Get-Status $url)" }
