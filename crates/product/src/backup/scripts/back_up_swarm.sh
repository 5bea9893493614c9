# Stops the engine, and prints its swarm state as a compressed archive. Starts the engine again
# however the script ends.
#
# $1 the engine's data directory
set -eu
if [ -d /run/systemd/system ]; then
  trap 'systemctl start docker.service >/dev/null 2>&1' EXIT
  trap 'exit 1' HUP INT PIPE TERM
  systemctl stop docker.socket docker.service >&2
else
  trap 'rc-service docker start >/dev/null 2>&1' EXIT
  trap 'exit 1' HUP INT PIPE TERM
  rc-service docker stop >&2
fi
tar -czf - -C "$1" swarm
