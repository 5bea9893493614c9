# Prints the version of the engine that is installed, and below it that of the one that runs.
$said = & "$env:ProgramFiles\Docker\dockerd.exe" --version
if ("$said" -match 'version ([^,]+),') { Say $Matches[1] }
try { $status, $text = Ask-Engine 'GET' '/version' '' 10; Say ($text | ConvertFrom-Json).Version } catch { }
