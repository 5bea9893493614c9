# Starts an installer that reads standard input. Exits at the end of the input, and the container continues.
# `docker run --attach stdin` does that only up to client 27.
#
# The input has frames: a line with a size, then that many bytes. The line `end` completes it. A lost connection
# also looks like the end of a file, so without that line, the installer is killed before its input is closed.
#
# $1 the flags as shell text; $2.. the options of `docker create`, the image and the operation
set -eu
flags=$1
shift
eval "set -- \"\$@\" $flags"
id=$(docker create --interactive "$@" </dev/null)
abort() { docker kill "$id" >/dev/null 2>&1 || :; }
# A container that has never started has the exit status 0.
discard() { docker rm --force "$id" >/dev/null 2>&1; exit 1; }
trap discard HUP INT TERM
docker start "$id" </dev/null >/dev/null || discard
trap 'abort; exit 1' HUP INT TERM
{
  while read -r size && [ "$size" != end ]; do
    dd bs="$size" count=1 iflag=fullblock 2>/dev/null || break
  done
  [ "$size" = end ] || abort
} | {
  exec 3<&0 >/dev/null 2>&1
  { docker attach --sig-proxy=false "$id" <&3 || abort; } &
}
