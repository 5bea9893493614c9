
set -eu
umask 022
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
dir=$1 key=$2 text=$3 base=$4 keys=$5
shift 5
for tool in curl gpg; do
  command -v $tool >/dev/null || { echo "$tool is missing on this host: install it first" >&2; exit 1; }
done
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
mkdir -p "$dir/lists" "$dir/archives" "$dir/sources"
(
set -- "$key" "$dir/keyring.gpg" "$keys"
#key
)
# The channel is that of the configuration, whatever this host has.
for file in /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
  if [ -f "$file" ] && ! grep -qF "$base" "$file"; then cp "$file" "$dir/sources/"; fi
done
(umask 077; printf '%s' "$text" > "$dir/sources/launchpad.sources")
# Nothing is installed: so all that the packages need is fetched.
: > "$dir/status"
places="-o Dir::State::lists=$dir/lists -o Dir::State::status=$dir/status -o Dir::Cache::archives=$dir/archives
  -o Dir::Etc::sourceparts=$dir/sources -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="
apt-get update -q $places >&2
apt-get install -y -q --download-only -o DPkg::Lock::Timeout=300 $places "$@" >&2
cd "$dir"
rm -rf archives/partial archives/lock
for file in archives/*.deb; do
  dpkg-deb --field "$file"
  sum=$(sha256sum "$file")
  printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$file" "$(wc -c < "$file")" "${sum%% *}"
done > Packages
tar -cf - Packages archives
