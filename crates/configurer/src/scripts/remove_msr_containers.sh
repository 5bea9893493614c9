# Removes the containers and volumes of MSR, and its installer.
# shellcheck disable=SC2086 # The lists have one id or name per word.
containers=$(timeout 30 docker ps -aq --filter name=^/dtr- --filter 'name=^/dtr$') || exit
[ -z "$containers" ] || docker rm -f $containers >/dev/null || exit
volumes=$(docker volume ls -q --filter name=dtr-) || exit
volumes=$(printf '%s\n' "$volumes" | grep '^dtr-') || exit 0
docker volume rm --force $volumes >/dev/null
