
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
left=300
while :; do
  said=$(apt-get update -q ${places-} 2>&1) && break
  status=$?
  case $said in
    *'Could not get lock'*|*'is held by process'*|*'Unable to lock'*) ;;
    *) printf '%s\n' "$said" >&2; exit $status ;;
  esac
  if [ $left -le 0 ]; then printf '%s\n' "$said" >&2; exit $status; fi
  left=$((left - 2))
  sleep 2
done
# apt only warns about a server that it cannot reach. The install would then fail without the cause, or
# keep old versions.
failed=$(printf '%s\n' "$said" | grep 'Failed to fetch') || exit 0
[ $# -gt 1 ] || exit 0
required=$1
shift
case $failed in
  *"${required:-//none/}"*) ;;
  *) apt-get install -s -q ${places-} "$@" >/dev/null 2>&1 && exit 0 ;;
esac
printf '%s\n' "$failed" >&2
exit 100
