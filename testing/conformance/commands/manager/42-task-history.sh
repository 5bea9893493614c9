# from: hook
# user: root
create() {
  docker service create --detach --constraint node.hostname==m1 --name "$1" --restart-condition "$2" --restart-delay "$3" \
    mirantis/busybox:1 sh -c "$4" >/dev/null
}
tasks() {
  docker service ps --no-trunc --format '{{.DesiredState}} {{.CurrentState}} {{json .Error}}' "$1" |
    sed 's/^\([^ ]* [^ ]*\) .* ago /\1 /'
}
# Prints the tasks of a service once the newest one has these states.
show() {
  for _ in $(seq 120); do
    found=$(tasks "$1" 2>/dev/null)
    case $found in "$2"*) break ;; esac
    sleep 0.5
  done
  printf '%s\n' "$1" "$found"
}
create migration on-failure 1s 'sleep 1'
create scheduled any 24h 'sleep 1'
create looping any 1s 'sleep 3; exit 3'
# The history must grow while nobody asks for it.
sleep 60
show migration 'Shutdown Complete'
show scheduled 'Ready Ready'
show looping 'Running Running'
docker service rm looping migration scheduled
