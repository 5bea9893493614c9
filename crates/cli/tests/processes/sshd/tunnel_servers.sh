# Runs an API server, and an engine with the container `idle`. Prints `ready` when both answer.
# Needs root, and mount and PID namespaces of its own. The working directory has the certificates.
#
# $1 the port of the engine
# $2 the port of the API server
set -eu
[ $$ = 1 ] || { echo 'not in a PID namespace of its own' >&2; exit 1; }
for place in /run /var/lib; do mount -t tmpfs none "$place"; done
[ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker

# Repeats a command until it succeeds, for at most three minutes.
await() {
  timeout 180 sh -c 'until "$@" >/dev/null 2>&1; do sleep 0.2; done' sh "$@" || { tail ./*.log >&2; exit 1; }
}

etcd --data-dir /var/lib/etcd --listen-client-urls unix://etcd:1 --advertise-client-urls unix://etcd:1 \
  --listen-peer-urls unix://etcd:2 >etcd.log 2>&1 &
kube-apiserver --etcd-servers unix://etcd:1 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
  --secure-port "$2" --endpoint-reconciler-type none --client-ca-file ca.pem --anonymous-auth=false \
  --tls-cert-file '*.kube.invalid.pem' --tls-private-key-file '*.kube.invalid.key' \
  --service-cluster-ip-range 10.96.0.0/16 --service-account-issuer https://127.0.0.1 \
  --service-account-key-file 127.0.0.1.pem --service-account-signing-key-file 127.0.0.1.key >api.log 2>&1 &
export DOCKER_HOST="unix://$PWD/engine.sock"
# `--bridge none` deletes `docker0`, so the engine gets a network of its own, and inherits its listener.
python3 -c 'import os, socket, sys
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
os.set_inheritable(os.dup2(listener.fileno(), 3), True)
os.environ.update(LISTEN_FDS="1", LISTEN_PID=str(os.getpid()))
os.execvp(sys.argv[2], sys.argv[2:])' "$1" \
  unshare --net dockerd --host "$DOCKER_HOST" --host fd:// --storage-driver vfs \
  --tlsverify --tlscacert ca.pem --tlscert 127.0.0.1.pem --tlskey 127.0.0.1.key \
  --bridge none --iptables=false --ip6tables=false --ip-forward=false >engine.log 2>&1 &

await docker info
cp "$(command -v busybox)" .
tar -c busybox | docker import - idle >/dev/null
docker run --detach --name idle --network none idle /busybox sleep 9999 >/dev/null
await kubectl --server "https://127.0.0.1:$2" --tls-server-name a.kube.invalid --certificate-authority ca.pem \
  --client-certificate 127.0.0.1.pem --client-key 127.0.0.1.key get namespace default
echo ready
# The end of this process ends the servers.
read -r _ || docker rm --force idle >/dev/null
