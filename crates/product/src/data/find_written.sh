# Prints for each pair of arguments whether a container has written files to a volume.
#
# $1 a file that the engine has written just before it started the container   $2 the volume's directory
while [ $# -gt 0 ]; do
  # The engine fills a new volume with the image's files, which are older.
  if [ -n "$(find "$2" -newer "$1" 2>/dev/null | head -n 1)" ] &&
    [ -n "$(find "$2" -type f 2>/dev/null | head -n 1)" ]; then
    echo written
  elif [ -e "$1" ] && [ -d "$2" ]; then
    echo unused
  else
    echo gone
  fi
  shift 2
done
