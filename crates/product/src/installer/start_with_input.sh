# Starts an installer that reads standard input. The docker command attaches only the input, so it
# exits at its end, and the container continues.
#
# $1 the flags as shell text; $2.. the options of `docker run`, the image and the operation
set -eu
flags=$1
shift
eval "set -- \"\$@\" $flags"
exec docker run --interactive --attach stdin "$@" >/dev/null
