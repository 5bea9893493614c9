
[ ! -d /run/systemd/system ] || systemctl daemon-reload
for record in "$@"; do rm -f -- "$record"; done
rmdir /etc/systemd/system/docker.service.d /etc/kubernetes /var/lib/launchpad 2>/dev/null || true
