# Prints the tasks that still run on a node of the swarm, a name each; `down` if the node is down.
#
# $1 its id
set -eu
state=$(docker node inspect --format '{{.Status.State}}' "$1")
if [ "$state" = down ]; then
  echo down
  exit
fi
# A pipe would hide a failure, and the node would look empty.
tasks=$(docker node ps "$1" --no-trunc --format '{{.CurrentState}} {{.Name}}')
printf '%s\n' "$tasks" | sed -n 's/^Running .* \([^ ]*\)$/\1/p'
