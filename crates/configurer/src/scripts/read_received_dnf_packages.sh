
set -eu
umask 022
export LC_ALL=C
dir=$1 release=$2
shift 2
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
#key
kernel=$(uname -r)
for name; do
  shift
  if [ "$name" = kernel-modules-extra ]; then
    if ! rpm -q kernel-core >/dev/null 2>&1 || modprobe -q xt_addrtype; then continue; fi
    name=$name-$kernel
    [ -n "$(find "$dir/cache" -name "$name.rpm")" ] ||
      { echo "the bundle has no kernel-modules-extra for the kernel that runs here, $kernel: boot this host with the" \
        "kernel of the host that collected the packages, or collect them with one that runs $kernel" >&2; exit 1; }
  fi
  set -- "$@" "$name"
done
# Nothing but the cache is asked, however old it is.
set -- --cacheonly --releasever="$release" --setopt=reposdir="$dir/repos" --setopt=cachedir="$dir/cache" "$@"
