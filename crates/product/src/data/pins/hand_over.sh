# Edits services, and lets the swarm assign their new tasks while no other node takes any. Once it
# has begun, it finishes without launchpad. Exits with 3 if it has pinned the services again.
#
# $1 the time limit in seconds   $2 the node label that records a pause, as KEY=VALUE
# $3 the id of a node to activate after the edits, or nothing
# $4 the ids of the tasks that the edits replace   $5 how many tasks may stay without a node
# $6 the ids of the nodes that are not paused
# The input has three lines for each service: its id and version, its new specification, and the pinned
# one. Specifications can contain secrets.
limit=$1 mark=$2 node=$3 old=$4 spare=$5 spared=$6
services=$(cat) || exit

update_node() { docker node update "$@" >/dev/null; }

# Updates the other nodes, 16 at a time. The manager rejects an update if the node has just reported.
update_others() {
  status=0 jobs='' count=0
  for other in $others; do
    { update_node "$@" "$other" || update_node "$@" "$other" || update_node "$@" "$other"; } &
    jobs="$jobs $!" count=$((count + 1))
    [ $((count % 16)) != 0 ] || wait_for_jobs
  done
  wait_for_jobs
  return "$status"
}

wait_for_jobs() {
  for job in $jobs; do wait "$job" || status=1; done
  jobs=''
}

write() {
  printf '%s' "$3" | curl -fsS --max-time 20 --noproxy '*' --unix-socket /var/run/docker.sock \
    -H 'Content-Type: application/json' --data-binary @- \
    "http://localhost/services/$1/update?version=$2" >/dev/null
}

# Prints the version of a service, and a digest of its specification.
describe() {
  stored=$(docker service inspect --format '{{.Version.Index}} {{json .Spec}}' "$1") || return
  printf '%s %s\n' "${stored%% *}" "$(printf '%s' "${stored#* }" | sha256sum | cut -c 1-32)"
}

# Prints the id and the digest of each service that it has written.
write_all() {
  printf '%s\n' "$services" | while read -r id version && read -r spec && read -r _; do
    write "$id" "$version" "$spec" || exit
    described=$(describe "$id")
    echo "$id:${described#* }"
  done
}

# A service that its owner has deployed meanwhile keeps that specification.
pin_again() {
  printf '%s\n' "$services" | while read -r id _ && read -r _ && read -r pinned; do
    for _ in 1 2 3; do
      described=$(describe "$id") || continue
      case $written in *"$id:${described#* }"*) ;; *) break ;; esac
      ! write "$id" "${described%% *}" "$pinned" || break
    done
  done
}

# Waits until the old tasks are replaced, and at most $1 tasks lack a node.
wait_for_tasks() {
  # shellcheck disable=SC2086 # one word for each id
  until tasks=$(docker service ps --no-resolve --no-trunc --format '{{.ID}} {{.DesiredState}} {{.Node}}' $ids) &&
    printf '%s\n' "$tasks" | awk -v old="$old" -v most="$1" '
      $2 == "Running" || $2 == "Ready" { if (index(old, $1)) is_old = 1; if ($3 == "") pending++ }
      END { exit (is_old || pending > most + 0) }'; do
    [ "$(date +%s)" -lt "$deadline" ] || return
    sleep 0.1
  done
}

# Succeeds if a task without a node has other constraints than its service.
has_unpinned_task() {
  for id in $ids; do
    wanted=$(docker service inspect --format '{{json .Spec.TaskTemplate.Placement.Constraints}}' "$id") || continue
    for task in $(docker service ps --no-resolve --no-trunc --format '{{.ID}} {{.DesiredState}} {{.Node}}' "$id" |
      awk '($2 == "Running" || $2 == "Ready") && $3 == "" { print $1 }'); do
      [ "$(docker inspect --type task --format '{{json .Spec.Placement.Constraints}}' "$task")" = "$wanted" ] || return 0
    done
  done
  return 1
}

hand_over() {
  update_others --availability pause --label-add "$mark" || return
  deadline=$(($(date +%s) + limit))
  written=$(write_all) || return
  if [ -n "$node" ]; then
    # Otherwise, the node would get the old tasks, which have the pin in their specification.
    wait_for_tasks 1000000 || return
    update_node --availability active "$node" || update_node --availability active "$node" || return
  fi
  wait_for_tasks "$spare"
}

# The session of the login may end at any time.
trap '' HUP INT PIPE TERM
ids=$(printf '%s\n' "$services" | awk 'NR % 3 == 1 { print $1 }')
nodes=$(docker node ls --format '{{.ID}} {{.Availability}}') || exit
others=$(printf '%s\n' "$nodes" | awk -v spared="$spared" '$2 == "Active" && !index(spared, $1) { print $1 }')
written='' result=0
if ! hand_over; then
  pin_again
  # The scheduler would give such a task to another node before the swarm has replaced it.
  deadline=$(($(date +%s) + limit))
  while has_unpinned_task && [ "$(date +%s)" -lt "$deadline" ]; do sleep 0.1; done
  result=3
fi
update_others --availability active --label-rm "${mark%%=*}" || exit
exit "$result"
