# from: hook
# user: root
restart() {
  systemctl stop docker.socket docker.service
  systemctl daemon-reload
  systemctl reset-failed docker.socket docker.service
  systemctl start docker.service
} 2>/dev/null
cp -p /etc/docker/daemon.json /tmp/daemon.json
for settings in '"bip": "172.26.0.0/16"' '"bip": "172.26.0.1"' '"insecure-registries": ["registry.lab/team"]' \
  '"log-opts": {"max-sise": "1m"}' '"storage-driver": "overlay2", "storage-opts": ["overlay2.nosuch=1"]'; do
  echo "{$settings}" >/etc/docker/daemon.json
  restart
  echo "status $?"
  sleep 1
  journalctl -u docker.service --no-pager | grep -o 'failed to start daemon.*' | tail -n 1
done
mv /tmp/daemon.json /etc/docker/daemon.json
drop_ins=/etc/systemd/system/docker.service.d
mkdir -p $drop_ins
printf '[Service]\nExecStart=\nExecStart=/usr/bin/dockerd -H unix:///run/other.sock\n' >$drop_ins/other.conf
restart
echo "status $?"
timeout 5 docker version >/dev/null 2>&1
echo "without the local socket: $?"
rm $drop_ins/other.conf
restart
