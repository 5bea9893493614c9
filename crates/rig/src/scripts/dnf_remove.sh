
for name in "$@"; do
  shift
  if rpm -q "$name" >/dev/null 2>&1; then set -- "$@" "$name"; fi
done
[ $# -gt 0 ] || exit 0
exec "$tool" remove -y -q "$@" >&2
