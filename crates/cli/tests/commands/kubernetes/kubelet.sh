# Runs containerd and a kubelet. Needs root, and mount, PID and UTS namespaces of its own.
# The working directory has the `kubeconfig`. The only image is made from a static busybox.
#
# $1 the name of the node
# $2 its labels
# $3 the path of the kubelet
set -eu
[ $$ = 1 ] || { echo 'not in a PID namespace of its own' >&2; exit 1; }
kubeconfig=$PWD/kubeconfig
for place in /run /var/lib /var/log; do mount -t tmpfs none "$place"; done
# A kubelet changes kernel settings, such as `kernel.panic`, for the whole machine. Give it copies.
mount --bind -o ro /proc/sys /proc/sys
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
  kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  copy=/run/${setting##*/}
  cat "/proc/sys/$setting" >"$copy"
  mount --bind "$copy" "/proc/sys/$setting"
done
# No name server is asked for the node's name.
: >/run/empty
mount --bind /run/empty /etc/resolv.conf
hostname "$1"

mkdir -p /var/lib/node/root /var/lib/node/cni
cd /var/lib/node
cp "$(command -v busybox)" root/
tar -C root -cf layer.tar .
cat >image.json <<JSON
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Cmd": ["/busybox", "sleep", "9999"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c -64)"]}}
JSON
echo '[{"Config": "image.json", "RepoTags": ["localhost/idle:1"], "Layers": ["layer.tar"]}]' >manifest.json
echo '{"cniVersion": "0.3.1", "name": "lo", "type": "loopback"}' >cni/lo.conf
cat >containerd.toml <<TOML
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[grpc]
address = "$PWD/cri.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/idle:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
containerd.snapshotter = "native"
cni.conf_dir = "$PWD/cni"
TOML
containerd --config containerd.toml --log-level warn &
until [ -S cri.sock ]; do
  kill -0 $!
  sleep 0.1
done
tar -c manifest.json image.json layer.tar |
  ctr --address "$PWD/cri.sock" --namespace k8s.io images import --snapshotter native -

cat >kubelet.yaml <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$PWD/cri.sock
enableServer: false
healthzPort: 0
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 500
makeIPTablesUtilChains: false
volumePluginDir: $PWD/plugins
# The lease is renewed every second.
nodeLeaseDurationSeconds: 4
YAML
"$3" --config kubelet.yaml --kubeconfig "$kubeconfig" --containerd "$PWD/cri.sock" --node-labels "$2"
