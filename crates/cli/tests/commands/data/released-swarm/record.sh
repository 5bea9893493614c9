#!/bin/sh
# Saves what launchpad stores for a plain swarm: the plan of an install, a backup, the records of a patch and of a
# restore, and the labels that interrupted and failed rolls and restores leave.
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

labels() {
  on m1 docker node inspect "$1" | jq -c '.[0].Spec.Labels'
}

roll_workers() {
  "$launchpad" roll --yes --sudo --skip-check clock-skew --only worker -- "$@"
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
"$launchpad" backup --skip-check clock-skew --backup-dir "$out/backup"

# The labels of a node that is paused for the test with one replica.
"$launchpad" roll --yes --reboot --skip-check clock-skew --only w1 &
roll=$!
until on m1 docker node inspect w1 | jq -ec '.[0].Spec | select(.Availability == "pause") | .Labels' >"$out/paused.json"; do
  kill -0 $roll
done
wait $roll

# A backup that lists local storage, and the labels of a turn that has pinned a service and stopped a container.
set_others pause
on m1 docker service create --quiet --name db --mount src=data,dst=/data nginx | cut -c 1-12 >"$out/service-id"
set_others active
on w1 docker run --quiet --detach --name tool nginx | cut -c 1-12 >"$out/container-id"
"$launchpad" backup --skip-check clock-skew --backup-dir "$out/backup-with-storage"
"$launchpad" roll --yes --reboot --skip-check clock-skew --only w1 &
roll=$!
until on m1 docker node inspect w1 |
  jq -ec '.[0].Spec | select(.Availability == "drain") | .Labels | select(has("com.mirantis.launchpad.stopped"))' >"$out/pinned.json"; do
  kill -0 $roll
done
wait $roll
on m1 docker service rm db
on w1 docker rm --force tool

"$launchpad" patch --yes --skip-check clock-skew
on w1 cat /var/lib/launchpad/patched >"$out/patched"
rm -rf .mirantis-launchpad/cluster/toy/runs/*-patch-*

# Simulated hosts always start the same kernel, so this reason survives the reboot.
on w1 sh -c 'mkdir -p /boot && touch /boot/vmlinuz-99.1.0-1-amd64'
"$launchpad" patch --yes --skip-check clock-skew || [ $? = 1 ]
on w1 cat /var/lib/launchpad/reboot-reasons >"$out/reboot-reasons"
# Commands and their output are most of a run, and have samples in `released-state`.
grep -Ev '"(command-started|command-finished|output-line)"' .mirantis-launchpad/cluster/toy/runs/*-patch-*/events.jsonl >"$out/patch.jsonl"

# The key of a roll's label depends on the id of the swarm.
on m1 docker info --format '{{.Swarm.Cluster.ID}}' >"$out/swarm-id"
roll_workers test -e /ready || [ $? = 1 ]
labels w1 >"$out/failed.json"
labels w2 >"$out/waiting.json"
roll_workers touch /ready
roll_workers test -e /ready

roll_workers iptables -I INPUT -p udp --dport 4789 -j DROP || [ $? = 1 ]
labels w1 >"$out/isolated.json"
roll_workers iptables -F INPUT

# The labels of a node whose reboot has lost a file system.
on w2 sh -c 'mkdir /mnt/shared && mount -t tmpfs storage:/shared /mnt/shared
  printf "%s\n" [Service] Type=oneshot "ExecStart=/usr/bin/umount /mnt/shared" [Install] WantedBy=multi-user.target \
    >/etc/systemd/system/lose.service
  systemctl daemon-reload && systemctl enable lose'
on m1 docker service create --quiet --name uploads --constraint node.hostname==w2 --mount type=bind,src=/mnt/shared,dst=/data nginx
"$launchpad" roll --yes --reboot --skip-check clock-skew --only w2 --drain-timeout 20s || [ $? = 1 ]
labels w2 >"$out/unmounted.json"

"$launchpad" reset --force --skip-check clock-skew
"$launchpad" restore --yes --skip-check clock-skew "$out"/backup/*.gpg &
restore=$!
until on m1 docker node inspect m1 2>/dev/null |
  jq -ec '.[0].Spec.Labels | select(has("com.mirantis.launchpad.restoring-swarm"))' >"$out/restoring.json"; do
  kill -0 $restore
done
wait $restore
on m1 cat /var/lib/docker/swarm/launchpad-backup >"$out/launchpad-backup"
sed -i -e "s/$(id -un)@$(uname -n)/user@machine/g" -e "s|$HOME|/home/user|g" "$out"/*.json*
# `./dev check` runs the tests as another user.
chmod -R a+rX "$out"
