# Prints the services of the swarm, without the global ones of MKE, which have a task on each node.
#
# $1 `tasks` to add the tasks that should run, the ended ones of services that may lack some, and the nodes that get no new tasks
#    `rules` to add all tasks, and the specifications, which can contain secrets
#    `incomplete` to add the same only for services that may lack tasks
set -eu
detail=$1
services=$(docker service ls --format 'service {{.ID}} {{.Name}} {{.Mode}} {{.Replicas}}')
services=$(printf '%s\n' "$services" | sed '/^service [^ ]* ucp-[^ ]* global /d')
[ -n "$services" ] || exit 0
printf '%s\n' "$services"
# The counts of a global service omit the tasks that are not replaced.
lacking=$(printf '%s\n' "$services" | awk '$5 != "job" { split($5, n, "/"); if ($4 == "global" || n[1] != n[2]) print $2 }')
ids=$(printf '%s\n' "$services" | cut -d ' ' -f 2)
[ "$detail" != incomplete ] || ids=$lacking
[ -n "$ids" ] || exit 0
# shellcheck disable=SC2086 # one word for each id
set -- $ids
tasks() {
  docker service ps --no-resolve --no-trunc \
    --format 'task {{.ID}} {{.Name}} {{.Node}} {{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$@"
}
if [ "$detail" != tasks ]; then
  docker service inspect --format 'rules {{json .}}' "$@"
  tasks "$@"
  exit 0
fi
nodes=$(docker node ls --format 'node {{.ID}} {{.Status}} {{.Availability}} {{.Hostname}}')
printf '%s\n' "$nodes" | sed '/^node [^ ]* Ready Active /d'
# During the restart delay, the desired state of a task is `ready`.
tasks --filter desired-state=running --filter desired-state=ready "$@"
# shellcheck disable=SC2086 # one word for each id
[ -z "$lacking" ] || tasks --filter desired-state=shutdown $lacking
