# Removes the containers and volumes of MKE, and its installer.
# shellcheck disable=SC2086 # The lists have one id or name per word.
left=30
while [ $left -gt 0 ]; do
  containers=$(timeout 30 docker ps -aq --filter name=^/ucp- --filter 'name=^/ucp$' --filter name=^/k8s_) || exit
  [ -n "$containers" ] || break
  docker rm -f $containers >/dev/null 2>&1
  left=$((left - 1))
  sleep 1
done
volumes=$(docker volume ls -q --filter name=ucp-) || exit
volumes=$(printf '%s\n' "$volumes" | grep '^ucp-') || exit 0
docker volume rm --force $volumes >/dev/null
