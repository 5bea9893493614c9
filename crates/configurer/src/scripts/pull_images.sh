
set -eu
if [ -n "$1" ]; then DOCKER_CONFIG=$1; export DOCKER_CONFIG; fi
shift
printf '%s\n' "$@" | xargs -P 5 -n 1 sh -c '
  docker image inspect "$0" >/dev/null 2>&1 && exit 0
  tries=0 limited=0
  while :; do
    error=$(docker pull "$0" 2>&1 >/dev/null) && exit 0
    case $error in
      *toomanyrequests*|*"429 Too Many Requests"*)
        # Some minutes in all: a limit for hours is not waited for. Not all ask again at the same moment.
        limited=$((limited + 1))
        if [ $limited -le 8 ]; then sleep $((limited * 15 + $$ % 15)); continue; fi
        tries=9 ;;
      # The image store of containerd, the default since engine 29, has words of its own.
      *"failed to resolve reference"*": not found"|*"401 Unauthorized"*) tries=9 ;;
      *"pull access"*|*"manifest unknown"*|*unauthorized*|*"no basic auth"*) tries=9 ;;
      *"no space left"*|*"docker: not found"*) tries=9 ;;
    esac
    tries=$((tries + 1))
    if [ $tries -ge 5 ]; then printf "%s: %s\n" "$0" "$error" >&2; exit 1; fi
    sleep $((tries * tries))
  done
'
