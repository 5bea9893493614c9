# Prints what the swarm knows of nodes, an object each.
#
# $1.. their ids
set -eu
for node in "$@"; do
  set -- "$@" "http://localhost/nodes/$node"
  shift
done
nodes=$(curl -sS --max-time 30 --unix-socket /var/run/docker.sock "$@")
# The status of curl is that of its last request. Answers are matched to nodes by their position.
if [ "$(printf '%s\n' "$nodes" | grep -c .)" -ne $# ]; then
  echo 'the engine did not answer for every node' >&2
  exit 1
fi
# Without what makes each node long: its plugins and the root certificate.
printf '%s\n' "$nodes" | sed 's/,"Plugins":\[[^]]*\]//g; s/,"TLSInfo":{[^}]*}//g'
