# Removes the MKE installer, the Kubernetes containers, the volumes in $1, and the containers in the other arguments.
# shellcheck disable=SC2086 # The lists have one id, name or flag per word.
volumes=$1
shift
filters=
for name in ucp "$@"; do
  filters="$filters --filter name=^/$name\$"
done
containers=$(timeout 30 docker ps -aq $filters --filter name=^/k8s_) || exit
[ -z "$containers" ] || docker rm -f $containers >/dev/null || exit
[ -z "$volumes" ] || docker volume rm --force $volumes >/dev/null
