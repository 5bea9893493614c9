
# A package that starts the engine says that it failed, and the engine says why.
if [ -d /run/systemd/system ]; then
  if systemctl is-failed --quiet docker.service; then journalctl -u docker.service -n 10 --no-pager >&2; fi
elif [ -s /var/log/docker.log ]; then
  tail -n 10 /var/log/docker.log >&2
fi
