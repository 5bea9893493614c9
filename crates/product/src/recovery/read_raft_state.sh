# Prints `absent` if the host has no manager state. Otherwise prints `present`, whether the node's key
# is encrypted, and the last vote request that the engine has logged: it contains the position of the
# manager's raft log.
#
# $1 the engine's data directory
[ -d "$1/swarm/raft" ] || { echo absent; exit 0; }
echo present
if grep -qsE '^(Proc-Type: 4,|-----BEGIN )ENCRYPTED' "$1/swarm/certificates/swarm-node.key"; then
  echo 'encrypted yes'
else
  echo 'encrypted no'
fi
if [ -d /run/systemd/system ]; then
  journalctl -u docker.service -n 2000 -o cat --no-pager
else
  tail -n 2000 /var/log/docker.log
fi 2>/dev/null | grep 'sent Msg[A-Za-z]*Vote request' | tail -n 1
