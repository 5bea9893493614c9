# Creates volumes that cannot be mounted, unless the host has volumes with these names.
#
# $1 their label, as KEY=VALUE   $2 a path that does not exist   $3.. their names
set -eu
label=$1 device=$2
shift 2
existing=$(docker volume ls --quiet)
for name; do
  printf '%s\n' "$existing" | grep -qxF -e "$name" ||
    docker volume create --label "$label" --opt type=none --opt o=bind --opt "device=$device" "$name" >/dev/null
done
