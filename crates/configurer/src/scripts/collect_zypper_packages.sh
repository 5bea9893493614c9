
set -eu
umask 022
export LC_ALL=C ZYPP_LOCK_TIMEOUT=300
dir=$1 key=$2 text=$3 base=$4 keys=$5
shift 5
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
mkdir -p "$dir/repos" "$dir/root" "$dir/packages"
# The address may hold a password, and argument lists are for everybody to read.
printf 'url = %s\n' "$key" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o "$dir/key"
(
set -- "$dir/key" "$keys"
#check
)
# The channel is that of the configuration, whatever this host has.
for file in /etc/zypp/repos.d/*.repo; do
  if [ -f "$file" ] && ! grep -qF "$base" "$file"; then cp "$file" "$dir/repos/"; fi
done
(umask 077; printf '%s' "$text" > "$dir/repos/launchpad.repo")
# Nothing is installed in the new root: so all that the packages need is fetched. Signatures are checked where they
# are installed.
version=$(. /etc/os-release; echo "$VERSION_ID")
zypper --non-interactive --quiet --no-gpg-checks --releasever "$version" --reposd-dir "$dir/repos" \
  --cache-dir "$dir/cache" --installroot "$dir/root" install --download-only --auto-agree-with-licenses -- "$@" >&2
find "$dir/cache/packages" -name '*.rpm' -exec mv {} "$dir/packages/" \;
tar -cf - -C "$dir" key packages
