# Forces a new swarm. A restored manager schedules tasks at once, so the same command drains it, also
# if launchpad is killed meanwhile.
#
# $1 flags of `docker node update` that set labels; if empty, the node is not drained
# $2… the command that forces the swarm
labels=$1
shift
"$@" >/dev/null || exit
[ -n "$labels" ] || exit 0
# The managers also write to a node that has just returned. launchpad repeats this if it fails.
for _ in 1 2 3 4 5; do
  node=$(docker node inspect --format '{{.ID}} {{.Spec.Availability}}' self) || continue
  [ "${node#* }" = active ] || break
  # shellcheck disable=SC2086 # one word for each flag
  docker node update --availability drain $labels "${node% *}" >/dev/null 2>&1 && break
done
exit 0
