# Lets another host copy images from this one, for as long as the input is open.
#
# $1 the address to listen on   $2… the images
#
# Input: the public key that may copy; the private key of the server, and an empty line; ports to try, a line each.
# Output: what sshd says.
LC_ALL=C
export LC_ALL
umask 077
address=$1
shift
docker=$(command -v docker) && directory=$(mktemp -d /run/launchpad-images.XXXXXX) || exit
server=''
# Hosts that are still copying are cut off, too: sshd leaves its sessions alone when it ends.
stop() {
  if [ -n "$server" ]; then
    copying=''
    read -r copying 2>/dev/null <"/proc/$server/task/$server/children"
    kill $server $copying 2>/dev/null
  fi
  rm -rf "$directory"
}
trap stop EXIT
trap 'exit 1' HUP INT TERM PIPE

read -r key
echo "restrict $key" >"$directory/authorized_keys"
while read -r line && [ -n "$line" ]; do echo "$line"; done >"$directory/host_key"
# Without PAM, sshd refuses a user whose password is locked.
pam=no
case $(getent shadow root) in 'root:!'*) pam=yes ;; esac
cat >"$directory/config" <<EOF
ListenAddress $address
HostKey $directory/host_key
AuthorizedKeysFile $directory/authorized_keys
AuthenticationMethods publickey
PermitRootLogin prohibit-password
AllowUsers root
ForceCommand exec $docker save $*
PermitUserRC no
UsePAM $pam
PidFile none
LoginGraceTime 20
ClientAliveInterval 15
EOF
# What is wrong but with a port is known at once.
/usr/sbin/sshd -t -f "$directory/config" || exit
while read -r port; do
  /usr/sbin/sshd -D -e -f "$directory/config" -p "$port" </dev/null 2>&1 &
  server=$!
done
