
dir=/run/launchpad
if grep -qF "\"run_id\":\"$1\"" "$dir/lock/record" 2>/dev/null; then
  printf '%s\n' "$1" > "$dir/last-run"
  rm -rf "$dir/lock"
fi
