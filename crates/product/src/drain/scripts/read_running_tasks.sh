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
tasks=$(printf '%s\n' "$tasks" | sed -n 's/^Running .* \([^ ]*\)$/\1/p')
[ -n "$tasks" ] || exit 0
# The swarm never stops the tasks of a job that was removed while it ran.
services=" $(docker service ls --format '{{.Name}}') "
for task in $tasks; do
  case $services in *[[:space:]]"${task%%.*}"[[:space:]]*) echo "$task" ;; esac
done
