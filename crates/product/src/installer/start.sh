
set -eu
flags=$1
shift
eval "set -- \"\$@\" $flags"
exec docker run --detach --env-file /dev/stdin "$@" >/dev/null
