# Prints those lines of its input that name an existing path, or a pattern for an existing volume.
# The host needs no engine.
#
# $1 the engine's data directory
while IFS= read -r name; do
  # shellcheck disable=SC2086 # a pattern
  case $name in
    # A dead file server must not block the script.
    /*) timeout 10 ls -d "$name" ;;
    *) ls -d "$1"/volumes/$name/_data ;;
  esac >/dev/null 2>&1 </dev/null && printf '%s\n' "$name"
done
exit 0
