# Prints the metadata of MSR. $1 holds the flags as shell text; the other arguments are the options of `docker run`,
# the image and the operation. Without `--log-driver none`, the engine would copy the archive to the disk.
set -eu
flags=$1
shift
eval "set -- \"\$@\" $flags"
exec docker run --rm --log-driver none "$@" </dev/null
