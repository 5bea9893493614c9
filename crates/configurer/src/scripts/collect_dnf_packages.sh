
set -eu
umask 022
export LC_ALL=C
dir=$1 key=$2 text=$3 base=$4 keys=$5 release=$6
shift 6
tool=$(command -v dnf || command -v yum) || { echo 'neither dnf nor yum is installed' >&2; exit 1; }
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
mkdir -p "$dir/repos" "$dir/root"
# The address may hold a password, and argument lists are for everybody to read.
printf 'url = %s\n' "$key" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o "$dir/key"
(
set -- "$dir/key" "$keys"
#check
)
# The channel is that of the configuration, whatever this host has.
for file in /etc/yum.repos.d/*.repo; do
  if [ -f "$file" ] && ! grep -qF "$base" "$file"; then cp "$file" "$dir/repos/"; fi
done
(umask 077; printf '%s' "$text" > "$dir/repos/launchpad.repo")
# The modules of iptables have to fit a kernel: those of the running one. A container has none of its own.
for name; do
  shift
  if [ "$name" = kernel-modules-extra ]; then
    rpm -q kernel-core >/dev/null 2>&1 || continue
    name=$name-$(uname -r)
  fi
  set -- "$@" "$name"
done
# Nothing is installed in the new root: so all that the packages need is fetched. Without the platform, packages of
# modules are left out (container-selinux on EL 8). Signatures are checked where they are installed.
"$tool" install -y -q --downloadonly --nogpgcheck --installroot="$dir/root" --releasever="$release" \
  --setopt=reposdir="$dir/repos" --setopt=keepcache=1 --setopt=module_platform_id="platform:el$release" "$@" >&2
cd "$dir"
mv root/var/cache/dnf cache
rm -f cache/*.solv cache/*.solvx
tar -cf - key repos cache
