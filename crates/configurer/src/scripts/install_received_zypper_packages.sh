
set -eu
umask 022
export LC_ALL=C ZYPP_LOCK_TIMEOUT=300
dir=$1
shift
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM
#key
# Nothing but the directory is asked. Each package is signed by its vendor.
mkdir -p "$dir/repos"
printf '%s\n' '[launchpad]' 'name=launchpad' 'enabled=1' 'autorefresh=0' "baseurl=dir:$dir/packages" 'type=plaindir' \
  'gpgcheck=1' > "$dir/repos/launchpad.repo"
zypper --non-interactive --quiet --reposd-dir "$dir/repos" --cache-dir "$dir/cache" install \
  --auto-agree-with-licenses --allow-vendor-change -- "$@" >&2 && exit 0
status=$?
