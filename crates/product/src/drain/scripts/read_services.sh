# Prints the replicated services of the swarm, the tasks that should run, and the nodes in the state `unknown`.
#
# $1 `rules` to print also where each service may run, and when it is restarted
set -eu
services=$(docker service ls --filter mode=replicated --format 'service {{.ID}} {{.Name}} {{.Mode}} {{.Replicas}}')
[ -n "$services" ] || exit 0
printf '%s\n' "$services"
detail=$1
# shellcheck disable=SC2046 # one word for each id
set -- $(printf '%s\n' "$services" | cut -d ' ' -f 2)
docker service ps --no-resolve --filter desired-state=running --format 'task {{.Name}} {{.Node}} {{.CurrentState}}' "$@"
nodes=$(docker node ls --format 'node {{.Status}} {{.Hostname}}')
printf '%s\n' "$nodes" | sed -n '/^node Unknown ./p'
if [ "$detail" = rules ]; then
  # The rest of a specification can contain secrets.
  docker service inspect --format 'rules {{.ID}} [{{json .Spec.TaskTemplate.Placement}},{{json .Spec.TaskTemplate.RestartPolicy}}]' "$@"
fi
