# Prints what decides whether the engine starts and finds its data, besides daemon.json. It reads the disk, because
# `systemctl cat` omits the drop-ins that were added since the last reload.
#
# Each argument is `file:PATH`, `drop-ins:DIRECTORY`, `program:PATH` or `data:DIRECTORY`.
#
#   file PATH         a file that exists; the next lines belong to it
#   target PATH       the file behind a symbolic link
#   | LINE            its content
#   program PATH      an executable file
#   directory PATH    for each data directory, the path without symbolic links; the next lines belong to it
#   node PATH         a directory with the state of a swarm node: the same, or one for remapped users
#   driver NAME       a storage driver with images in that directory
set -eu
show_file() {
  [ -e "$1" ] || return 0
  printf 'file %s\n' "$1"
  [ ! -h "$1" ] || printf 'target %s\n' "$(readlink -m -- "$1")"
  [ ! -f "$1" ] || sed 's/^/| /' "$1"
  echo
}
show_data() {
  directory=$(readlink -m -- "$1")
  printf 'directory %s\n' "$directory"
  for root in "$directory" "$directory"/[0-9]*.[0-9]*; do
    [ -e "$root/swarm/docker-state.json" ] || continue
    printf 'node %s\n' "$root"
    for driver in "$root"/image/*; do
      [ ! -d "$driver" ] || printf 'driver %s\n' "${driver##*/}"
    done
  done
}
for given; do
  path=${given#*:}
  case $given in
    file:*) show_file "$path" ;;
    drop-ins:*) for file in "$path"/*.conf; do show_file "$file"; done ;;
    program:*) [ ! -x "$path" ] || printf 'program %s\n' "$path" ;;
    data:*) show_data "$path" ;;
  esac
done
