
[ -e "$1" ] || exit 0
while read -r key; do
  ! rpm -q "$key" >/dev/null 2>&1 || rpm -e --allmatches "$key" || exit 1
done < "$1"
