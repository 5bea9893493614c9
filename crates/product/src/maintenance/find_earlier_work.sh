# Prints a path below /proc for each process that a turn must not disturb.
#
# $1 the directory of the install of `patch`
# $2 the variable that marks the command of a `roll`, or nothing
# $3 `packages` to include all package managers, or nothing
if [ ! -e "$1/status" ] && [ -s "$1/pid" ] && kill -0 "$(cat "$1/pid")" 2>/dev/null; then
  echo "/proc/$(cat "$1/pid")"
fi
[ -z "$2" ] || grep -ls "$2=" /proc/[0-9]*/environ
[ -z "$3" ] || grep -lsxE 'apt|apt-get|dpkg|dnf|yum|zypper|rpm' /proc/[0-9]*/comm
exit 0
