# Prints the services of the swarm, without the global ones of MKE, which have a task on each node.
#
# $1 `tasks` to add the tasks that should run, and the nodes that get no new tasks
#    `rules` to add all tasks, and the specifications, which can contain secrets
#    `global-rules` to add the same only for global services
set -eu
detail=$1
services=$(docker service ls --format 'service {{.ID}} {{.Name}} {{.Mode}} {{.Replicas}}')
services=$(printf '%s\n' "$services" | sed '/^service [^ ]* ucp-[^ ]* global /d')
[ -n "$services" ] || exit 0
printf '%s\n' "$services"
if [ "$detail" = global-rules ]; then
  services=$(printf '%s\n' "$services" | sed -n '/^service [^ ]* [^ ]* global [0-9]/p')
  [ -n "$services" ] || exit 0
fi
# shellcheck disable=SC2046 # one word for each id
set -- $(printf '%s\n' "$services" | cut -d ' ' -f 2)
if [ "$detail" != tasks ]; then
  docker service inspect --format 'rules {{json .}}' "$@"
else
  nodes=$(docker node ls --format 'node {{.ID}} {{.Status}} {{.Availability}} {{.Hostname}}')
  printf '%s\n' "$nodes" | sed '/^node [^ ]* Ready Active /d'
  # During the restart delay, the desired state of a task is `ready`.
  set -- --filter desired-state=running --filter desired-state=ready "$@"
fi
docker service ps --no-resolve --no-trunc \
  --format 'task {{.ID}} {{.Name}} {{.Node}} {{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$@"
