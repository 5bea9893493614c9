# $1 `apt` or `rpm`, $2 for how many seconds a connection is waited for, $3.. addresses of the list of packages,
# of which one exists if the channel does.
# Prints `<address> <curl's status> <HTTP status, or what curl said>` for each that was asked, and
# `engine <version>` for each engine of the list. Nothing where there is no curl.
#
# No file is written: a run that is cut off would leave it.
command -v curl >/dev/null || exit 0
kind=$1 patience=$2
shift 2
# Fetches $1. The address may hold a password, and argument lists are for everybody to read.
fetch() {
  url=$1
  shift
  printf 'url = %s\n' "$url" | curl -K - -sSL --connect-timeout "$patience" -m 60 "$@" 2>&1
}
# Prints the list at the address $1 as plain text.
read_list() {
  case $1 in
    *.gz) fetch "$1" | gzip -dc ;;
    *.xz) fetch "$1" | xz -dc ;;
    *.zst) fetch "$1" | zstd -dcq ;;
    *) fetch "$1" ;;
  esac 2>/dev/null
}
for list; do
  said=$(fetch "$list" -o /dev/null -w '%{http_code}')
  status=$?
  printf '%s %s %s\n' "$list" "$status" "$(printf '%s' "$said" | tr '\n' ' ')"
  # The next one is asked only where the server has no such file.
  case "$status $said" in '0 403' | '0 404' | '0 410') ;; *) break ;; esac
done
[ "$status $said" = '0 200' ] || exit 0
if [ "$kind" = apt ]; then
  read_list "$list" | awk '
    /^Package: / { is_engine = $2 == "docker-ee" }
    is_engine && /^Version: / { print "engine", $2 }'
  exit 0
fi
# One tag on each line.
place=$(read_list "$list" | tr '<' '\n' | awk '
  /^data / { is_primary = index($0, "type=\"primary\"") }
  is_primary && /^location / { sub(/.*href="/, ""); sub(/".*/, ""); print; exit }')
case $place in '') exit 0 ;; *://*) ;; *) place=${list%/repodata/*}/$place ;; esac
read_list "$place" | tr '<' '\n' | awk '
  /^name>/ { is_engine = $0 ~ /^name>docker-ee *$/ }
  is_engine && /^version / { sub(/.* ver="/, ""); sub(/".*/, ""); print "engine", $0 }'
exit 0
