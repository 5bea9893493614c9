# Succeeds if the download in the directory $1 has finished, and still has all its files.
#
# In /var/tmp, another user could have recreated a directory that was removed.
# shellcheck disable=SC3067 # dash, bash and BusyBox all have -O.
[ ! -h "$1" ] && [ -O "$1" ] && [ -s "$1/complete" ] || exit 1
while IFS= read -r file; do
  [ -f "$file" ] || exit 1
done <"$1/complete"
