# Starts a container from an empty image, and prints the engine's error. This needs no registry, and
# runs no program. With `init`, the runtime would find that program instead.
name=launchpad-start-test
# A killed run may have left these.
docker rm --force "$name" >/dev/null 2>&1
docker rmi "$name" >/dev/null 2>&1
{ head -c 1024 /dev/zero | docker import - "$name" >/dev/null; } 2>&1 || exit 0
docker run --rm --name "$name" --pull never --init=false "$name" /absent 2>&1
docker rmi "$name" >/dev/null
# Newer engines connect a container only after the runtime has found its program.
bridge=$(docker network inspect --format '{{index .Options "com.docker.network.bridge.name"}}' bridge 2>/dev/null)
[ -z "$bridge" ] || [ -e "/sys/class/net/$bridge" ] || echo "missing bridge $bridge"
