# Prints the containers and volumes of a host, one `KIND NAME` per line. With $1 `swarm`, also the services,
# configs and secrets of its swarm.
set -eu
docker ps -a --format 'container {{.Names}}'
docker volume ls --format 'volume {{.Name}}'
[ "$1" = swarm ] || exit 0
for kind in service config secret; do
  docker "$kind" ls --format "$kind {{.Name}}"
done
