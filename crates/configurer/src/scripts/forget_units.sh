
rmdir /etc/cni/net.d /etc/cni /opt/containerd/bin /opt/containerd/lib /opt/containerd 2>/dev/null
[ -d /run/systemd/system ] || exit 0
for unit in docker.service docker.socket containerd.service; do
  [ ! -e "/lib/systemd/system/$unit" ] && [ ! -e "/usr/lib/systemd/system/$unit" ] || continue
  if [ "$(readlink "/etc/systemd/system/$unit")" = /dev/null ]; then rm -f "/etc/systemd/system/$unit"; fi
  rm -f "/etc/systemd/system/multi-user.target.wants/$unit" "/etc/systemd/system/sockets.target.wants/$unit"
done
rmdir /etc/systemd/system/sockets.target.wants 2>/dev/null
systemctl daemon-reload
systemctl reset-failed docker.service docker.socket containerd.service 2>/dev/null || true
