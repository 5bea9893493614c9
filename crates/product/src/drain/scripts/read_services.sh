# Prints the services of the swarm, without the global ones of MKE, which have a task on each node.
#
# $1 `counts` to print nothing else
#    `tasks` to add the tasks that should run, and the nodes that get no new tasks
#    `rules` to add all tasks, and the specifications, which can contain secrets
set -eu
detail=$1
services=$(docker service ls --format 'service {{.ID}} {{.Name}} {{.Mode}} {{.Replicas}}')
services=$(printf '%s\n' "$services" | sed '/^service [^ ]* ucp-[^ ]* global /d')
[ -n "$services" ] || exit 0
printf '%s\n' "$services"
[ "$detail" != counts ] || exit 0
# shellcheck disable=SC2046 # one word for each id
set -- $(printf '%s\n' "$services" | cut -d ' ' -f 2)
if [ "$detail" = rules ]; then
  docker service inspect --format 'rules {{json .}}' "$@"
else
  nodes=$(docker node ls --format 'node {{.ID}} {{.Status}} {{.Availability}} {{.Hostname}}')
  printf '%s\n' "$nodes" | sed '/^node [^ ]* Ready Active /d'
  # During the restart delay, the desired state of a task is `ready`.
  set -- --filter desired-state=running --filter desired-state=ready "$@"
fi
docker service ps --no-resolve --no-trunc \
  --format 'task {{.ID}} {{.Name}} {{.Node}} {{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$@"
