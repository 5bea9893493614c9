
set -e
docker swarm join-token -q manager
docker swarm join-token -q worker
