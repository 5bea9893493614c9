
set -eu
umask 022
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
dir=$1
shift
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
mkdir -p "$dir/lists"
printf 'deb [trusted=yes] file:%s ./\n' "$dir" > "$dir/packages.list"
places="-o Dir::State::lists=$dir/lists -o Dir::Etc::sourcelist=$dir/packages.list -o Dir::Etc::sourceparts=/dev/null
  -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache="
apt-get update -q $places >&2
set -- $places "$@"
