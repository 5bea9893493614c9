# Removes a node from the swarm; one that is gone already is well.
#
# $1 its id
said=$(docker node rm --force "$1" 2>&1 >/dev/null) && exit 0
case $said in *"not found"*) exit 0 ;; esac
printf '%s\n' "$said" >&2
exit 1
