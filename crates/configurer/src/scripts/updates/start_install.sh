# Starts the install in the background, so that it survives a lost connection. Does nothing if this
# run has already started it.
#
# $1 `yes` if the host will need a reboot   $2 the text of a script with the function `apply`
# The other arguments are those of that script.
# shellcheck disable=SC2154 # common.sh sets the variables.
set -e
if is_own_job; then exit 0; fi
if is_installing; then
  echo "another run is installing updates; see $job/log" >&2
  exit 1
fi
rm -rf "$job"
mkdir -p "$job"
chmod 700 "$job"
[ "$1" != yes ] || : >"$volatile/reboot"
printf '%s\n%s\n' "$2" "apply \"\$@\"; echo \$? >$job/ended; mv $job/ended $job/status" \
  >"$job/script"
shift 2
set -- /bin/sh "$job/script" "$@"
# logind can end all processes of a session, and an update may restart sshd.
if systemd-run --scope --quiet true 2>/dev/null; then set -- systemd-run --scope --quiet "$@"; fi
setsid "$@" </dev/null >"$job/log" 2>&1 &
echo $! >"$job/pid"
echo "$dir" >"$job/owner"
