# Prints the repository files of the host, and which repositories it can reach.
#
# $1 the path of launchpad's repository file   $2 its new text
#
#   file PATH                    another repository file; its lines follow as `| LINE`
#   system LINE, engine LINE     the output of apt for the other sources, and for the new one
#   system = N, engine = N       its exit status
#   server URL N                 without apt: the exit status of curl for the server of a repository
#   broken ID STATUS             without apt: the HTTP status for the index of a repository that fails to refresh
#   skips VALUE                  `skip_if_unavailable` in dnf.conf
#   proxy                        dnf.conf sets a proxy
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
# Prints the servers of each enabled repository that has no proxy of its own.
servers() {
  found='' is_used=1
  {
    for file; do
      [ "$file" = "$own" ] || [ ! -f "$file" ] || cat "$file"
      echo
    done
    printf '%s\n[end]\n' "$text"
  } | sed 's,://[^/ ]*@,://,g' | tr ',=\r' '   ' | while read -r key rest; do
    case "$key $rest" in
      '['*)
        [ -z "$is_used" ] || for server in $found; do echo "$server"; done
        found='' is_used=1
        ;;
      'enabled '[0fFnN]* | 'proxy '*) is_used='' ;;
      'baseurl '* | 'mirrorlist '* | 'metalink '* | http*)
        for url in $key $rest; do
          host=${url#*://}
          found="$found ${url%%://*}://${host%%/*}"
        done
        ;;
    esac
  done | grep -E '^https?://[^$]*$' | sort -u | head -n 16
}
# Prints the id of each enabled repository of the host, and the probable URL of its index or list of mirrors.
indexes() {
  release=$(sed -n 's/^VERSION_ID="*\([0-9.]*\).*/\1/p' /etc/os-release)
  case $own in /etc/yum*) release=${release%%.*} ;; esac
  id='' index='' is_used=1
  {
    for file; do
      [ "$file" = "$own" ] || [ ! -f "$file" ] || cat "$file"
      echo
    done
    echo '[end]'
  } | sed -e 's/^\([a-z]*\) *=/\1 /' -e "s/[\$]releasever/$release/g" -e "s/[\$]basearch/$(uname -m)/g" |
    tr ',\r' '  ' | while read -r key value rest; do
    case "$key $value" in
      '['*)
        [ -z "$is_used" ] || printf '%s %s\n' "${id%?}" "$index"
        id=${key#?} index='' is_used=1
        ;;
      'enabled '[0fFnN]* | 'proxy '* | 'baseurl '*'?'*) is_used='' ;;
      'baseurl '*) index=${value%/}/repodata/repomd.xml ;;
      'mirrorlist '* | 'metalink '*) index=$value ;;
    esac
  done | grep -E '^[A-Za-z0-9][^ ]* https?://[^$]*$' | head -n 32
}
# Succeeds if the package manager fails to refresh the repository $1. The cache of the host stays as it is.
fails_to_refresh() (
  cache=$(mktemp -d /run/launchpad-rpm.XXXXXX) || exit
  trap 'rm -rf -- "$cache"' EXIT
  trap 'exit 1' HUP INT TERM PIPE
  case $own in
    /etc/yum*)
      failed=1
      set -- "$(command -v dnf || command -v yum)" makecache -y -q '--disablerepo=*' "--enablerepo=$1" \
        "--setopt=$1.skip_if_unavailable=0" "--setopt=cachedir=$cache" "--setopt=logdir=$cache"
      ;;
    *)
      failed=4
      set -- zypper --non-interactive --quiet --cache-dir "$cache" refresh "$1"
      ;;
  esac
  ZYPP_LOGFILE=$cache/log timeout --foreground -k 2 20 "$@" </dev/null >/dev/null 2>&1
  [ $? = $failed ]
)
# Reports the repositories whose server responds with an error. curl lacks their logins, variables and other
# mirrors, so it only selects those that the package manager then tries.
broken() {
  indexes "$@" | {
    while read -r id index; do
      # The address may have a password, so it is not passed as an argument.
      printf '%s %s\n' "$id" "$(printf 'url = %s\n' "$index" | curl -K - -sL -m 10 -o /dev/null -w '%{http_code}')" &
    done
    wait
  } 2>/dev/null | grep -E ' (404|410|5..)$' | sort | head -n 4 | while read -r id status; do
    if fails_to_refresh "$id"; then echo "broken $id $status"; fi
  done
}
# dnf and zypper can only refresh all metadata, which is large. So curl tests whether the servers respond.
if [ "${own%.repo}" != "$own" ]; then
  if grep -q '^PROXY_ENABLED="*yes' /etc/sysconfig/proxy 2>/dev/null; then exit 0; fi
  set -f
  sed -n 's/^skip_if_unavailable *=/skips /p' /etc/dnf/dnf.conf 2>/dev/null
  proxy=$(sed -n 's/^proxy *= *\([^_ ].*\)/\1/p' /etc/dnf/dnf.conf 2>/dev/null)
  # The proxy may have a password, so it is not passed as an argument.
  if [ -n "$proxy" ]; then
    export http_proxy="$proxy" https_proxy="$proxy"
    echo proxy
  fi
  broken "$@" &
  servers "$@" | {
    while read -r server; do
      {
        # Many hosts ask at the same moment, so a failure is retried once, with the timeout of dnf.
        curl -sS -m 10 -o /dev/null "$server/" 2>/dev/null || curl -sS -m 30 -o /dev/null "$server/" 2>/dev/null
        echo "server $server $?"
      } &
    done
    wait
  }
  wait
  exit 0
fi
# Only apt knows its proxies and logins, and curl may not be installed yet. It fetches just the small
# release files, runs no hooks, and leaves the lists of the host as they are.
# A file system without space is reported by another check.
dir=$(mktemp -d /run/launchpad-apt.XXXXXX) || exit 0
trap 'rm -rf -- "$dir"' EXIT
trap 'exit 1' HUP INT TERM PIPE
# apt downloads as its own user. The sources may contain passwords.
chmod 711 "$dir"
umask 022
mkdir -p "$dir/system.lists/partial" "$dir/engine.lists/partial" "$dir/tmp"
# apt verifies signatures in temporary files, and leaves them behind if it is interrupted.
chmod 1777 "$dir/tmp"
export TMPDIR="$dir/tmp"
umask 077
mkdir "$dir/system" "$dir/engine"
printf '%s\n' '#clear APT::Update;' '#clear Acquire::IndexTargets;' >"$dir/apt.conf"
printf '%s' "$text" >"$dir/engine/launchpad.sources"
for file; do
  case $file in "$own" | /etc/apt/sources.list) ;; *) [ ! -f "$file" ] || cp "$file" "$dir/system/" ;; esac
done
umask 022
# Without `--foreground`, apt would have its own process group, and outlive a cancelled probe.
update() {
  timeout --foreground -k 2 60 apt-get update -q -c "$dir/apt.conf" \
    -o Acquire::Retries=0 -o Acquire::http::Timeout=10 \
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
