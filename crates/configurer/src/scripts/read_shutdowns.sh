# Prints a line for each pending shutdown, and for each command that a transient timer will run.
[ "$(systemctl is-system-running 2>/dev/null)" != stopping ] || echo stopping
# The files of systemd-logind and of sysvinit.
for file in /run/systemd/shutdown/scheduled /run/shutdown.pid; do
  if [ -e "$file" ]; then
    printf 'shutdown %s\n' "$(head -n 1 "$file")"
  fi
done
for timer in /run/systemd/transient/*.timer; do
  [ -e "${timer%.timer}.service" ] || continue
  grep '^ExecStart=' "${timer%.timer}.service" | while read -r line; do
    printf 'timer %s %s\n' "${timer##*/}" "${line#ExecStart=}"
  done
done
