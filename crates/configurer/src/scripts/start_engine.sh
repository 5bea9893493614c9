
set -eu
# Packages of Debian start what they install, and a busy host takes its time for each call of systemctl.
runs_with_the_host() {
  [ "$(systemctl show docker.service -p ActiveState -p UnitFileState -p NeedDaemonReload |
    grep -c -x -e ActiveState=active -e UnitFileState=enabled -e NeedDaemonReload=no)" = 3 ]
}
if [ ! -d /run/systemd/system ]; then
  rc-update add docker default
  rc-service docker start
elif ! runs_with_the_host; then
  systemctl daemon-reload
  systemctl unmask --quiet docker.service docker.socket containerd.service 2>/dev/null || true
  systemctl enable --quiet docker.service
  systemctl start docker.service || { journalctl -u docker.service -n 20 --no-pager >&2; exit 1; }
fi
left=60
until timeout 10 docker version --format '{{.Server.Version}}' >/dev/null 2>&1; do
  left=$((left - 1))
  if [ $left -le 0 ]; then
    [ -d /run/systemd/system ] || tail -n 20 /var/log/docker.log >&2
    echo 'the engine was started, but does not answer' >&2
    exit 1
  fi
  sleep 1
done
