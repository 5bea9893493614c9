# from: hook
# user: root
# Creates a service for m1 and w1, whose tasks exit with this status on w1.
create() {
  docker service create --detach --name "$1" --replicas 2 --restart-delay 1s --env 'NODE={{.Node.Hostname}}' \
    --constraint node.hostname!=m2 --constraint node.hostname!=m3 \
    mirantis/busybox:1 sh -c "test \$NODE = m1 || exit $2; trap 'exit 0' TERM; sleep 9999 & wait" >/dev/null
}
tasks() {
  docker service ps --format '{{.Node}} {{.CurrentState}}' "$1" | cut -d ' ' -f 1,2 | sort
}
# Waits until a service has so many tasks with this node and state.
await() {
  for _ in $(seq 100); do
    [ "$(tasks "$1" | grep -c "$3")" -lt "$2" ] || return 0
    sleep 1
  done
  echo "$1 has too few tasks: $3"
}
docker swarm update --task-history-limit 20
create failing 1
create completing 0
await failing 2 'm1 Running'
tasks failing
# The scheduler does not avoid a node on which tasks exit with 0.
await completing 7 'w1 Complete'
tasks completing | grep m1
# Tasks that satisfy new constraints stay.
docker service update --quiet --constraint-add node.hostname==m1 failing
docker service update --quiet --constraint-rm node.hostname==m1 failing
tasks failing | grep m1
docker service rm failing completing
docker swarm update --task-history-limit 5
