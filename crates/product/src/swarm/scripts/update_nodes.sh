# Changes nodes of the swarm: each line of stdin is the id of one, the version that was read, and what
# it is to be. Prints a line for each: its id, the answer, the status.
#
# All at the same time: a manager that is busy with nodes that join takes seconds to answer.
set -eu
while read -r node version spec; do
  {
    # The labels of a manager can exceed the limit for an argument.
    answer=$(printf '%s' "$spec" | curl -sS --max-time 60 --unix-socket /var/run/docker.sock \
      -H 'Content-Type: application/json' -w ' %{http_code}' --data-binary @- \
      "http://localhost/nodes/$node/update?version=$version" 2>&1) || :
    printf '%s %s\n' "$node" "$(printf '%s' "$answer" | tr '\n' ' ')"
  } &
done
wait
