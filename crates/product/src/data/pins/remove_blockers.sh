# Removes blockers, and the containers of the tasks that they have kept from starting.
#
# $1 their label, as KEY or KEY=VALUE   $2.. the names of volumes; those without that label stay
set -eu
blockers=$(docker volume ls --quiet --filter "label=$1")
shift
for name; do
  printf '%s\n' "$blockers" | grep -qxF -e "$name" || continue
  containers=$(docker ps --all --quiet --filter "volume=$name" --filter label=com.docker.swarm.task.id)
  # The swarm may remove one at the same time. If one is left, the next command fails.
  # shellcheck disable=SC2086 # one word for each id
  [ -z "$containers" ] || docker rm --volumes $containers >/dev/null || :
  docker volume rm "$name" >/dev/null
done
