# Prints the services of the swarm, without the agents of MKE, which have a task on each node.
#
# $1 `tasks` to add their tasks, and the nodes that get no new ones
#    `rules` to add also the specifications, which can contain secrets
#    `incomplete` to add all specifications, but of more than 200 services, only the tasks of those that may lack some,
#      keep crashing, or have mounts
set -eu
detail=$1
services=$(docker service ls --format 'service {{.ID}} {{.Name}} {{.Mode}} {{.Replicas}} {{json .Image}}')
services=$(printf '%s\n' "$services" | sed '/^service [^ ]* ucp-[^ ]* global .*ucp-agent.*:3[.]/d')
[ -n "$services" ] || exit 0
printf '%s\n' "$services"
ids=$(printf '%s\n' "$services" | cut -d ' ' -f 2)
# shellcheck disable=SC2086 # one word for each id
[ "$detail" = tasks ] || rules=$(docker service inspect --format 'rules {{json .}}' $ids)
[ "$detail" = tasks ] || printf '%s\n' "$rules"
if [ "$detail" = incomplete ]; then
  # The counts of a global service omit the tasks that are not replaced. Any count includes a task that is about to crash.
  if [ "$(printf '%s\n' "$ids" | wc -l)" -gt 200 ]; then
    ids=$(printf '%s\n' "$services" | awk '$5 != "job" { split($5, n, "/"); if ($4 == "global" || n[1] != n[2]) print $2 }')
    # `docker service ps` asks once for each service. The filter is {"desired-state":["shutdown"]}.
    ended=$(curl -fsS --max-time 60 --noproxy '*' --unix-socket /var/run/docker.sock \
      'http://localhost/tasks?filters=%7B%22desired-state%22%3A%5B%22shutdown%22%5D%7D')
    crashing=$(printf '%s\n' "$ended" | grep -oE '"ServiceID":"[a-z0-9]+"|"State":"failed"' |
      awk -F '"' '$2 == "ServiceID" { id = substr($4, 1, 12) } $2 == "State" && ++failed[id] == 3 { print id }')
    mounting=$(printf '%s\n' "$rules" | sed -n '/"Mounts":/s/^rules {"ID":"\([a-z0-9]*\)".*/\1/p' | cut -c 1-12)
    # shellcheck disable=SC2086 # one word for each id
    ids=$(printf '%s\n' $ids $mounting | sed '/^$/d' | sort -u)
    for id in $crashing; do
      # An agent of MKE is not listed, and a service may have been removed.
      case $services in *"service $id "*) ids=$(printf '%s\n' "$ids" "$id" | sed '/^$/d' | sort -u) ;; esac
    done
  fi
  [ -n "$ids" ] || exit 0
else
  nodes=$(docker node ls --format 'node {{.ID}} {{.Status}} {{.Availability}} {{.Hostname}}')
  printf '%s\n' "$nodes" | sed '/^node [^ ]* Ready Active /d'
fi
# shellcheck disable=SC2086 # one word for each id
set -- $ids
# Ended tasks matter even if a service is complete: the swarm avoids a node on which they have failed.
docker service ps --no-resolve --no-trunc \
  --format 'task {{.ID}} {{.Name}} {{.Node}} {{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$@"
