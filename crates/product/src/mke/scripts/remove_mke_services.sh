# Removes the services, configs and secrets of MKE.
# shellcheck disable=SC2086 # The lists have one id or name per word.
if ! services=$(timeout 30 docker service ls -q --filter name=ucp-); then
  # Only a manager has any.
  [ "$(timeout 30 docker info --format '{{.Swarm.ControlAvailable}}')" = false ]
  exit
fi
[ -z "$services" ] || docker service rm $services >/dev/null || exit
for kind in config secret; do
  names=$(docker $kind ls --format '{{.Name}}') || exit
  names=$(printf '%s\n' "$names" | grep -E '^(com\.docker\.ucp|ucp-)') || continue
  # A service of the user may still need one.
  docker $kind rm $names >/dev/null 2>&1 || true
done
