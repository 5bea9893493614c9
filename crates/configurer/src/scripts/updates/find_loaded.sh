# Prints the packages with a library that a process outside the containers has loaded.
# shellcheck disable=SC2046,SC2086,SC2154 # signs.sh sets `maps`; lists have several words.
find_maps
libraries=$(grep -hsE ' r.xp .* /[^ ]*[.]so[^ ]*$' $maps | awk '!seen[$6]++ { print $6 }')
# Every host has libc, so an empty list means that /proc is hidden.
if [ -z "$libraries" ]; then
  echo 'cannot read /proc/PID/maps of any process' >&2
  exit 1
fi
set -f
# A database lists a file either below /usr or below /lib, which may be the same directory.
owners $libraries $(printf '%s\n' "$libraries" | sed -n 's|^/usr/lib|/lib|p') | sort -u
