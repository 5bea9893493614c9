# Stops the kubelet of MKE, so that it starts no more containers. It is a containerd task, which may outlive a
# wrapper `ucp-kubelet` that was killed. Discovery verifies the result.
# shellcheck disable=SC2086 # The lists have one name per word.
timeout -k 2 45 docker stop -t 30 ucp-kubelet >/dev/null 2>&1
set -- /run/containerd/io.containerd.runtime.v2.task/com.docker.ucp/*/init.pid
[ -e "$1" ] || exit 0
ask() { timeout -k 2 30 ctr -n com.docker.ucp "$@"; }
tasks=$(ask tasks ls -q) || exit
[ -z "$tasks" ] || ask tasks rm -f $tasks || exit
containers=$(ask containers ls -q) || exit
[ -z "$containers" ] || ask containers rm $containers
