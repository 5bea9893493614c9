
set -eu
umask 077
name=$1
docker volume inspect ucp-controller-server-certs >/dev/null 2>&1 ||
  docker volume create ucp-controller-server-certs >/dev/null
dir=$(docker volume inspect ucp-controller-server-certs --format '{{.Mountpoint}}')
temporary="$dir/.$name.$$"
trap 'rm -f "$temporary"' EXIT HUP INT TERM
cat > "$temporary"
chmod 0600 "$temporary"
sync "$temporary"
mv "$temporary" "$dir/$name"
sync "$dir" 2>/dev/null || :
trap - EXIT
sha256sum < "$dir/$name"
