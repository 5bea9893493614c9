# Refreshes the private index, and prints the updates and the state of the host.
# Exits with 20 if a repository does not answer.
#
# $1 `yes` if every repository must answer
# $2 a pattern for the packages that keep their version
# $3 a pattern for those that keep their major version
# shellcheck disable=SC2086,SC2154 # common.sh sets the variables; `$names` has several words.
name=$(unsupported)
if [ -n "$name" ]; then
  printf '== unsupported\n%s\n== end\n' "$name"
  exit 0
fi
left=1800
while is_installing; do
  if [ $left = 0 ]; then
    echo "an earlier run is still installing updates; see $job/log" >&2
    exit 1
  fi
  left=$((left - 1))
  sleep 1
done
refresh "$1" || exit 20

installed >"$dir/installed" || exit
names=$(awk -v pattern="^($2|$3)\$" '$1 ~ pattern { print $1 }' "$dir/installed")
: >"$dir/newer"
[ -z "$names" ] || newer $names >"$dir/newer" || exit
awk -v frozen="^($2)\$" '
  { major = $2; sub(/^[0-9]*:/, "", major); sub(/[^0-9].*/, "", major); major += 0 }
  NR == FNR { old[$1] = major; next }
  $1 ~ frozen || major > old[$1]' "$dir/installed" "$dir/newer" >"$dir/held" || exit
hold <"$dir/held" || exit
echo '== held'
cat "$dir/held"
echo '== transaction'
resolve >"$dir/resolved" || exit
cat "$dir/resolved"
echo '== unhindered'
# Without an answer, no update counts as held on purpose.
unhindered 2>/dev/null
state
