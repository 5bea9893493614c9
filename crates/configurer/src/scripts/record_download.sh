# Lists the files of a finished download in its directory, $1.
set -eu
files=$(find "$1" -type f)
printf '%s\n' "$files" >"$1/complete"
