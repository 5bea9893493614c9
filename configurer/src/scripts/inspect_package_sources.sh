# Prints the repository files of the host, and what apt can fetch.
#
# $1 the path of launchpad's repository file   $2 its new text if the host has apt, else empty
#
#   file PATH                    another repository file; its lines follow as `| LINE`
#   system LINE, engine LINE     the output of apt for the other sources, and for the new one
#   system = N, engine = N       its exit status
LC_ALL=C
export LC_ALL
case $1 in
  /etc/apt/*) set -- "$1" "$2" /etc/apt/sources.list "${1%/*}"/*.list "${1%/*}"/*.sources ;;
  *) set -- "$1" "$2" "${1%/*}"/*.repo ;;
esac
own=$1 text=$2
shift 2
for file; do
  if [ "$file" = "$own" ] || [ ! -f "$file" ]; then continue; fi
  printf '\nfile %s\n' "$file"
  sed 's/^/| /' "$file" || exit
done
echo
[ -n "$text" ] || exit 0
# Only apt knows its proxies and logins, and curl may not be installed yet. It fetches just the small
# release files, runs no hooks, and leaves the lists of the host as they are.
# A file system without space is reported by another check.
dir=$(mktemp -d /run/launchpad-apt.XXXXXX) || exit 0
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM PIPE
# apt downloads as its own user. The sources may contain passwords.
chmod 711 "$dir"
umask 022
mkdir -p "$dir/system.lists/partial" "$dir/engine.lists/partial"
umask 077
mkdir "$dir/system" "$dir/engine"
printf '%s\n' '#clear APT::Update;' '#clear Acquire::IndexTargets;' >"$dir/apt.conf"
printf '%s' "$text" >"$dir/engine/launchpad.sources"
for file; do
  case $file in "$own" | /etc/apt/sources.list) ;; *) [ ! -f "$file" ] || cp "$file" "$dir/system/" ;; esac
done
umask 022
update() {
  timeout -k 2 60 apt-get update -q -c "$dir/apt.conf" -o Acquire::Retries=0 -o Acquire::http::Timeout=10 \
    -o "Dir::State::lists=$dir/$1.lists" -o "Dir::Etc::sourceparts=$dir/$1" -o "Dir::Etc::sourcelist=$2" \
    -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= </dev/null >"$dir/$1.said" 2>&1
  printf '\n= %s\n' $? >>"$dir/$1.said"
}
# Many hosts ask at the same moment, so a failure is retried once. Old releases of apt do not retry.
refresh() {
  update "$@"
  if grep -q 'Failed to fetch' "$dir/$1.said"; then update "$@"; fi
}
refresh system /etc/apt/sources.list &
refresh engine /dev/null
wait
for part in system engine; do sed "s/^/$part /" "$dir/$part.said"; done
