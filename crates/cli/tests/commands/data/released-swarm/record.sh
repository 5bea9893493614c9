#!/bin/sh
# Saves what launchpad stores for a plain swarm: the plan of an install, a backup, and the labels
# of a node that is paused for the test with one replica (w1) and of one whose reboot has lost a file system (w2).
# $1 the absolute path of a released binary, $2 the name of the release. Needs jq.
set -eu
launchpad=$1
samples=$(cd "$(dirname "$0")" && pwd)
out=$samples/$2
HOME=$(mktemp -d)
export HOME MKE_BACKUP_PASSPHRASE=released
cd
mkdir -p .ssh "$out"
cp "$samples/launchpad.yaml" .
mkfifo started
"$launchpad" fleet up --directory "$HOME/fleet" --time scaled=5 >started &
fleet=$!
trap 'kill $fleet; rm -rf "$HOME"' EXIT
# The fleet prints its hosts when it is ready.
exec 3<started
timeout 120 head -n 1 <&3
# The plan must have the addresses of the configuration, not those of the listeners.
sed 's/^Host m1/& 10.77.1.1/; s/^Host w\([12]\)/& 10.77.1.1\1/' fleet/ssh_config >.ssh/config

on() {
  host=$1
  shift
  "$launchpad" fleet exec --directory fleet "$host" -- "$@"
}

set_others() {
  for node in m1 w2; do
    # Updates conflict with those of the swarm for a few seconds after a node has joined.
    on m1 timeout 60 sh -c "until docker node update --availability $1 $node; do sleep 1; done"
  done
}

"$launchpad" plan --skip-check clock-skew --out install.json </dev/null || [ $? = 3 ]
jq -c . install.json >"$out/install.json"
"$launchpad" apply --plan install.json </dev/null

set_others pause
on m1 docker service create --quiet --name web --replicas 2 nginx
set_others active
"$launchpad" backup --yes --skip-check clock-skew --backup-dir "$out/backup"

"$launchpad" roll --yes --reboot --skip-check clock-skew --only w1 &
roll=$!
until on m1 docker node inspect w1 | jq -ec '.[0].Spec | select(.Availability == "pause") | .Labels' >"$out/paused.json"; do
  kill -0 $roll
done
wait $roll

on w2 sh -c 'mkdir /mnt/shared && mount -t tmpfs storage:/shared /mnt/shared
  printf "%s\n" [Service] Type=oneshot "ExecStart=/usr/bin/umount /mnt/shared" [Install] WantedBy=multi-user.target \
    >/etc/systemd/system/lose.service
  systemctl daemon-reload && systemctl enable lose'
on m1 docker service create --quiet --name uploads --constraint node.hostname==w2 --mount type=bind,src=/mnt/shared,dst=/data nginx
"$launchpad" roll --yes --reboot --skip-check clock-skew --only w2 --drain-timeout 20s || [ $? = 1 ]
on m1 docker node inspect w2 | jq -c '.[0].Spec.Labels' >"$out/unmounted.json"
# `./dev check` runs the tests as another user.
chmod -R a+rX "$out"
