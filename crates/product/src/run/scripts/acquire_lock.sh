# Takes the run lock. $1 record, $2 id of the run in it, $3 `break` or `keep`, $4 seconds after which a lock
# is stale, $5 (optional) id of a run whose process has ended: its lock is stale at any age.
# Prints `ours <last run>` or `held <age> <record>`.
set -eu
umask 077
dir=/run/launchpad
lock=$dir/lock
mkdir -p "$dir"
# Prints the seconds since $1 was changed, or else since the lock was created.
age() {
  changed=$(stat -c %Y "$1" 2>/dev/null || stat -c %Y "$lock" 2>/dev/null || date +%s)
  echo $(($(date +%s) - changed))
}
heartbeat() { stat -c %Y "$lock/record" 2>/dev/null || echo none; }
take() {
  mkdir "$lock" 2>/dev/null || return 1
  printf '%s\n' "$1" > "$lock/record"
}
is_held_by() { [ -n "$1" ] && grep -qF "\"run_id\":\"$1\"" "$lock/record" 2>/dev/null; }
# Succeeds only once for each run, even if its last heartbeat arrives between the claims of two others.
has_ended() { [ -n "$1" ] && mkdir "$lock/ended-$1" 2>/dev/null && is_held_by "$1"; }
# Succeeds for only one of the runs that have seen the same stale heartbeat: its directory stays until the lock
# is released. If that run dies before it writes its record, its claim becomes stale, too.
claim() {
  seen=$(heartbeat)
  [ "$(age "$lock/record")" -gt "$1" ] || has_ended "$2" || return 1
  claim=$lock/claim-$seen
  until mkdir "$claim" 2>/dev/null; do
    [ -d "$claim" ] && [ "$(age "$claim")" -gt "$1" ] || return 1
    claim=$claim+
  done
  [ "$(heartbeat)" = "$seen" ]
}
# The lock stays in place, so no other run finds it free in between.
replace() { printf '%s\n' "$1" > "$lock/record.$$" && mv -f "$lock/record.$$" "$lock/record"; }
# The answer to an earlier attempt of this run may have been lost.
if take "$1" || is_held_by "$2"; then
  printf 'ours %s\n' "$(cat "$dir/last-run" 2>/dev/null || echo none)"
elif { [ "$3" = break ] || claim "$4" "${5:-}"; } && replace "$1"; then
  echo 'ours taken-over'
else
  printf 'held %s %s\n' "$(age "$lock/record")" "$(cat "$lock/record" 2>/dev/null)"
fi
