# MKE allows one backup at a time, and a tool that is killed leaves its backup marked as running. So the tool gets no
# signals, and finishes even if launchpad has gone. The next backup waits for it.
label=com.mirantis.launchpad.backup
earlier=$(docker ps -q --filter label=$label)
[ -z "$earlier" ] || timeout 600 docker wait $earlier >/dev/null 2>&1 </dev/null
exec docker run --rm --sig-proxy=false --label $label=mke --log-driver none $2 \
  -v /var/run/docker.sock:/var/run/docker.sock "$1" backup --passphrase "$LAUNCHPAD_PASSPHRASE" </dev/null
