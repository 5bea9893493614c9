
label=com.mirantis.launchpad.managed
if ours=$(docker config inspect --format "{{index .Spec.Labels \"$label\"}}" "$1" 2>/dev/null); then
  [ "$ours" = true ] || { echo "the swarm has a config $1 that launchpad did not create" >&2; exit 3; }
  docker config rm "$1" >/dev/null
fi
exec docker config create --label "$label=true" "$1" - >/dev/null
