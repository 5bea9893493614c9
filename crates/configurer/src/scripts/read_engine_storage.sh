# Prints what decides where the engine finds its data, besides daemon.json. $1.. possible data directories.
#
#   service LINE      a line of the files that may have flags of the engine
#   directory PATH    for each argument, the path without symbolic links; the next lines belong to it
#   node PATH         a directory with the state of a swarm node: the same, or one for remapped users
#   driver NAME       a storage driver with images in that directory
set -eu
# A host has only some of these.
{
  systemctl cat docker.service || :
  cat /etc/default/docker /etc/sysconfig/docker /etc/conf.d/docker || :
} 2>/dev/null | sed 's/^/service /'
for given; do
  directory=$(readlink -m -- "$given")
  printf 'directory %s\n' "$directory"
  for root in "$directory" "$directory"/[0-9]*.[0-9]*; do
    [ -e "$root/swarm/docker-state.json" ] || continue
    printf 'node %s\n' "$root"
    for driver in "$root"/image/*; do
      [ ! -d "$driver" ] || printf 'driver %s\n' "${driver##*/}"
    done
  done
done
