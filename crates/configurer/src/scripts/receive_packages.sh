
set -eu
umask 022
mkdir -p "$1"
tar -xf - -C "$1" --no-same-owner && exit 0
status=$?
rm -rf -- "$1"
exit $status
