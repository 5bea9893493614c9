# Prints what is asked for when something is wrong: each part below a line with the mark and its name.
# $1 mark, $2 lines of each log
mark=$1 lines=$2
part() { printf '\n%s %s\n' "$mark" "$1"; }

part system.txt
uname -a
uptime
free -m
df -h
part engine.txt
timeout 20 docker version 2>&1
timeout 20 docker info 2>&1
if [ "$(timeout 20 docker info --format '{{.Swarm.ControlAvailable}}' 2>/dev/null)" = true ]; then
  part nodes.txt
  timeout 20 docker node ls 2>&1
fi
part containers.txt
timeout 20 docker ps -a --no-trunc 2>&1
for service in docker containerd; do
  part "$service.log"
  if [ -d /run/systemd/system ]; then
    journalctl -u "$service.service" -n "$lines" --no-pager 2>&1 | tail -c 1000000
  elif [ -r "/var/log/$service.log" ]; then
    tail -n "$lines" "/var/log/$service.log" | tail -c 1000000
  fi
done
# Containers of MKE and MSR, their installers, and those that Kubernetes has started for MKE.
for name in $(timeout 20 docker ps -a --format '{{.Names}}' 2>/dev/null |
  grep -E '^(k8s_)?(ucp|dtr)(-|$)' | head -n 100); do
  part "containers/$name.log"
  timeout 20 docker logs --timestamps --tail "$lines" "$name" 2>&1 | tail -c 200000
done
exit 0
