#!/bin/sh
# Saves the local state of a simulated cluster: a kubeconfig without keys, and the records of a few short runs.
# Then breaks a service with a setting, and saves the facts of that plan, a downtime label and an ownership record.
# $1 the absolute path of a released binary, $2 the name of the release. Needs jq.
set -eu
launchpad=$1
samples=$(cd "$(dirname "$0")" && pwd)
out=$samples/$2
HOME=$(mktemp -d)
export HOME PASSWORD=s3cret-of-admin
unset KUBECONFIG
cd
mkdir -p "$out"
mkfifo started
"$launchpad" fleet up --config "$samples/launchpad.yaml" --directory fleet --from installed --time scaled=10 >started &
fleet=$!
trap 'kill $fleet; rm -rf "$HOME"' EXIT
# The fleet prints its hosts when it is ready.
exec 3<started
timeout 120 head -n 1 <&3
cd fleet

on() {
  host=$1
  shift
  "$launchpad" fleet exec --directory . "$host" -- "$@"
}

"$launchpad" client-config --merge
sed 's/\(-data:\) .*/\1 cmVtb3ZlZA==/' ~/.kube/config >"$out/kubeconfig"
echo text >note
"$launchpad" upload --target w1 note /tmp/note </dev/null
"$launchpad" exec --all test -e /tmp/note </dev/null || [ $? = 1 ]
sed 's/^\( *\)name: w1$/&\n\1labels: {team: shop}/' launchpad.yaml >labelled.yaml
"$launchpad" apply labelled.yaml </dev/null
cp -R ~/.mirantis-launchpad/cluster "$out"
rm -r "$out"/cluster/toy/bundle "$out"/cluster/toy/runs/*/launchpad.log
sed -i -e 's/"operator":"[^"]*"/"operator":"user@machine"/' -e "s|$HOME|/home/user|g" "$out"/cluster/toy/runs/*/events.jsonl
# `./dev check` runs the tests as another user.
chmod -R a+rX "$out"

on m1 docker service create --quiet --name web --mode global --constraint node.role==worker \
  --mount type=bind,src=/etc,dst=/host busybox sh -c '! grep -q west /host/docker/daemon.json && sleep 1000000'
sed -i s/east/west/ launchpad.yaml
"$launchpad" plan --facts facts.json </dev/null || [ $? = 3 ]
jq -c . facts.json >"$out/facts.json"
"$launchpad" apply --drain-timeout 10s </dev/null || [ $? = 1 ]
on m1 docker node inspect w1 w2 | jq -er '.[].Spec.Labels["com.mirantis.launchpad.downtime"] // empty' >"$out/downtime.json"
on m1 cat /var/lib/launchpad/owned.json | jq -c . >"$out/owned.json"
