# from: hook
# user: root
create() {
  docker service create --detach --constraint node.hostname==m1 --name "$1" --restart-condition "$2" --restart-delay 24h \
    mirantis/busybox:1 sh -c 'exit 3' >/dev/null
}
# Prints the tasks and the ended containers of a service, once they are as expected.
show() {
  for _ in $(seq 60); do
    found=$(docker service ps --format '{{.DesiredState}} {{.CurrentState}}' "$1" | cut -d ' ' -f 1,2)
    ended=$(docker ps --all --quiet --filter "label=com.docker.swarm.service.name=$1" --filter status=exited | wc -l)
    [ "$found $ended" != "$2" ] || break
    sleep 1
  done
  echo "$1: $found; ended containers: $ended"
}
docker swarm update --task-history-limit 1
create replaced any
create kept none
show replaced 'Ready Ready 0'
show kept 'Shutdown Failed 1'
docker service rm replaced kept
docker swarm update --task-history-limit 5
