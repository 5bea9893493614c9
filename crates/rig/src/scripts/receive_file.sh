
set -eu
path=$1 name=$2 mode=$3 size=$4
choose "$size"
case $path in '~'/*) path=$HOME/${path#??} ;; esac
case $path in
*/) path=$path$name ;;
*) if [ -d "$path" ]; then path=$path/$name; fi ;;
esac
if [ -L "$path" ]; then path=$(readlink -f -- "$path"); fi
if [ -d "$path" ]; then echo "$path is a directory" >&2; exit 1; fi
if [ -f "$path" ] && [ "$(wc -c < "$path")" -eq "$size" ]; then
  printf 'there %s
' "$(sum < "$path")"
else
  echo new
fi
read -r answer
if [ "$answer" = keep ]; then
  chmod "$mode" "$path"
  printf 'same %s
' "$path"
  exit 0
fi
dir=$(dirname -- "$path")
place=$dir
while [ ! -e "$place" ]; do place=$(dirname -- "$place"); done
if [ ! -w "$place" ] && [ "$(id -u)" != 0 ]; then
  echo "$(id -un) cannot write to $place: try --sudo" >&2
  exit 1
fi
# Some programs do not say what they cannot make.
mkdir -p -- "$dir" || { echo "cannot create $dir" >&2; exit 1; }
umask 077
temp=$dir/.$(basename -- "$path").launchpad-$$
# Signals go to all processes: the removal must not be ended by them.
tidy() { trap '' HUP INT TERM PIPE; rm -f -- "$temp" 2>/dev/null; }
trap tidy EXIT
trap 'tidy; exit 1' HUP INT TERM PIPE
: > "$temp"
cat > "$temp"
if [ "$(wc -c < "$temp")" -ne $((size + 65)) ]; then
  echo 'the file arrived incomplete' >&2
  exit 1
fi
sent=$(tail -c 65 "$temp")
truncate -s "$size" "$temp"
arrived=$(sum < "$temp")
if [ "$arrived" != "$sent" ]; then
  printf '%s
' "$arrived"
  exit 45
fi
sync -- "$temp"
chmod "$mode" "$temp"
mv -f -- "$temp" "$path"
sync -- "$dir" 2>/dev/null || :
printf 'written %s
' "$path"
