# from: hook
# user: root
serve='trap "exit 0" TERM; sleep 9999 & wait'
create() {
  docker service create --detach --constraint node.hostname==m1 --restart-delay 24h --name "$1" \
    --health-cmd "$2" --health-interval "$3" --health-retries 2 mirantis/busybox:1 sh -c "$4" >/dev/null
}
tasks() {
  docker service ps --no-trunc --format '{{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$1" | sed 's/^\([^ ]* [^ ]*\) .* ago /\1 /'
}
# Prints the tasks of a service once the newest one has these states.
show() {
  for _ in $(seq 200); do
    found=$(tasks "$1" 2>/dev/null)
    case $found in "$2"*) break ;; esac
    sleep 0.5
  done
  printf '%s\n' "$1" "$found"
}
container() {
  docker ps --all --quiet --filter "label=com.docker.swarm.service.name=$1" --filter "status=$2"
}
health() {
  docker container inspect --format '{{.State.Status}} {{.State.Health.Status}} {{if .State.Health.FailingStreak}}failing {{end}}{{.Config.Healthcheck.Test}}' "$1"
}
docker run --detach --name plain --health-cmd 'exit 1' --health-interval 1s mirantis/busybox:1 sh -c "$serve" >/dev/null
create graceful 'exit 1' 1s "$serve"
create stubborn 'exit 1' 1s 'sleep 9999'
create crashing 'exit 0' 1h 'exit 3'
create slow 'exit 0' 1h "$serve"
create relapsing 'test ! -e /sick' 1s "$serve"
show relapsing 'Running Running'
health "$(container relapsing running)"
docker exec "$(container relapsing running)" sh -c ': >/sick'
for name in graceful stubborn crashing relapsing; do
  show "$name" 'Ready Ready'
  health "$(container "$name" exited)"
done
show slow 'Running Starting'
health "$(container slow running)"
health plain
docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Healthcheck}}' graceful
docker rm --force plain
docker service rm graceful stubborn crashing slow relapsing
