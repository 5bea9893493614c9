# Prints the metadata of MSR. $1 holds the flags as shell text; the other arguments are the options of `docker run`,
# the image and the operation. Without `--log-driver none`, the engine would copy the archive to the disk.
# The tool gets no signals, so that it can remove its helper containers even if launchpad has gone.
set -eu
flags=$1
shift
eval "set -- \"\$@\" $flags"
exec docker run --rm --sig-proxy=false --log-driver none "$@" </dev/null
