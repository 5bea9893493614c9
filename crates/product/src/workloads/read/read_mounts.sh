# Prints the real path and the type of each argument, the entries of /etc/fstab, and the mounted file systems.
for path; do
  # Looking inside a directory triggers its automount. A dead file server must not block the script.
  if timeout 10 ls -d "$path/." >/dev/null 2>&1 || [ $? -lt 124 ]; then
    real=$(timeout 10 readlink -f "$path") && path=$real
    if [ -d "$path" ] || [ -f "$path" ]; then
      echo 'type data'
    elif [ -e "$path" ]; then
      echo 'type special'
    else
      echo 'type absent'
    fi
  else
    echo 'type unknown'
  fi
  printf 'path %s\n' "$path"
done
[ ! -e /etc/fstab ] || awk '{ print "fstab", $1, $2 }' /etc/fstab || exit
sed 's/^/mount /' /proc/mounts
