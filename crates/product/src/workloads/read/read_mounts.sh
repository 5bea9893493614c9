# Prints the real path of each argument, the entries of /etc/fstab, and the mounted file systems.
for path; do
  # Looking inside a directory triggers its automount. A dead file server must not block the script.
  if timeout 10 ls -d "$path/." >/dev/null 2>&1 || [ $? -lt 124 ]; then
    real=$(timeout 10 readlink -f "$path") && path=$real
  fi
  printf 'path %s\n' "$path"
done
[ ! -e /etc/fstab ] || awk '{ print "fstab", $1, $2 }' /etc/fstab || exit
sed 's/^/mount /' /proc/mounts
