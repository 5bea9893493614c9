# Copies images from another host into the engine of this one.
#
# $1 the address of the other host   $2 its port
#
# Input: the public key of its server, and the private key that may copy.
LC_ALL=C
export LC_ALL
umask 077
directory=$(mktemp -d /run/launchpad-images.XXXXXX) || exit
trap 'rm -rf "$directory"' EXIT
trap 'exit 1' HUP INT TERM PIPE
read -r key
echo "source $key" >"$directory/known_hosts"
cat >"$directory/key"
{
  ssh -F /dev/null -T -i "$directory/key" -l root -p "$2" -o BatchMode=yes -o ConnectTimeout=10 \
    -o HostKeyAlias=source -o StrictHostKeyChecking=yes -o UserKnownHostsFile="$directory/known_hosts" \
    -o GlobalKnownHostsFile=/dev/null -o ServerAliveInterval=15 "$1" </dev/null 2>"$directory/said"
  echo $? >"$directory/status"
} | docker load
loaded=$?
# A pipe ends as its last command does, and a stream that was cut off must not look like a whole one.
read -r status <"$directory/status"
[ "$status" = 0 ] || {
  tail -n 1 "$directory/said" >&2
  exit "$status"
}
exit "$loaded"
