# Lets the vendor's installer download the packages of the engine, and prints an archive of them and the installer. They are
# kept in $directory, which is removed afterwards. The other parameters are those of `run_installer`.
param($directory, $url, $sum, $repository, $channel)
Use-Proxies
try {
  Save-Installer "$directory\install.ps1" $url $sum
  $switches = @{ Verbose = $true; DownloadOnly = $true; OfflinePackagesPath = $directory }
  # Standard output is for the archive.
  $status = Start-Installer "$directory\install.ps1" $switches $repository $channel 'Complain'
  if ($status -ne 0) { exit $status }
  $archive = "$directory\packages.tar"
  & "$env:SystemRoot\System32\tar.exe" -cf $archive -C $directory install.ps1 docker.zip containerd.zip
  if ($LASTEXITCODE -ne 0) { exit 1 }
  $file = [IO.File]::OpenRead($archive)
  $out = [Console]::OpenStandardOutput()
  try { $file.CopyTo($out) } finally { $file.Dispose(); $out.Flush() }
} finally { Remove-OwnPath $directory }
