
path=$1
case $path in '~'/*) path=$HOME/${path#??} ;; esac
if [ ! -e "$path" ]; then echo "there is no $path" >&2; exit 44; fi
if [ ! -f "$path" ]; then echo "$path is not a file" >&2; exit 44; fi
if [ ! -r "$path" ]; then echo "$(id -un) may not read $path: try --sudo" >&2; exit 44; fi
choose "$(wc -c < "$path")"
sum=$(sum < "$path") && mode=$(stat -L -c %a -- "$path") || exit 1
[ -n "$sum" ] || exit 1
printf '%s %s\n' "$sum" "$mode"
exec cat -- "$path"
