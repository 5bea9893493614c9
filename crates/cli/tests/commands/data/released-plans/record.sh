#!/bin/sh
# Saves and applies one plan for each line of changes.txt (name|old text|new text) on simulated hosts.
# Then saves the answers of `check cluster`, a backup with a lineage, and the labels of a pending hook.
# $1 the absolute path of a released binary, $2 the name of the release. Needs jq.
set -eu
launchpad=$1 samples=$(cd "$(dirname "$0")" && pwd)
HOME=$(mktemp -d)
export HOME PASSWORD=s3cret-of-admin
cd
mkdir -p .ssh "$samples/$2"
cp "$samples/launchpad.yaml" .
"$launchpad" fleet up --directory "$HOME/fleet" --time instant &
fleet=$!
trap 'kill $fleet; rm -rf "$HOME"' EXIT
until [ -S fleet/control ]; do
  kill -0 $fleet
  sleep 1
done
# The plans must have the addresses of the configuration, not those of the listeners.
sed 's/^Host m1/& 10.77.1.1/; s/^Host r1/& 10.77.1.21/; s/^Host w\([12]\)/& 10.77.1.1\1/' fleet/ssh_config >.ssh/config
while IFS='|' read -r name old new; do
  sed -i "s|$old|$new|" launchpad.yaml
  "$launchpad" plan --multi-hop --skip-check clock-skew --out "$name.json" </dev/null || [ $? = 3 ]
  jq -c . "$name.json" >"$samples/$2/$name.json"
  "$launchpad" apply --plan "$name.json" </dev/null
done <"$samples/changes.txt"
"$launchpad" check cluster --out answers.json
jq -c . answers.json >"$samples/../clusters/$2.json"
export MKE_BACKUP_PASSPHRASE=released
"$launchpad" restore "$("$launchpad" backup)" --yes
"$launchpad" backup --backup-dir "$samples/../../../data/backups/$2"
# `./dev check` runs the tests as another user.
chmod -R a+rX "$samples/../../../data/backups/$2"
sed -i 's|hooks: {|&maintenance: {after: [test -e /ready]}, |' launchpad.yaml
"$launchpad" roll --yes --skip-check clock-skew --only w1 -- true || [ $? = 1 ]
"$launchpad" fleet exec --directory fleet m1 -- docker node inspect m1 r1 w1 |
  jq -c 'map({(.Description.Hostname): .Spec.Labels}) | add' |
  sed "s/$(id -un)@$(uname -n)/user@machine/g" >"$samples/$2/labels.json"
