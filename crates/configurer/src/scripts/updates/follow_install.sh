# Waits a few seconds for the install of this run. Prints `absent`; or `running`, and its last line
# of output; or `killed` or its exit status, and what it has done with edited files.
# shellcheck disable=SC2154 # common.sh sets the variables.
if ! is_own_job; then
  echo absent
  exit 0
fi
left=100
while is_installing; do
  if [ $left = 0 ]; then
    echo running
    tail -c 1000 "$job/log" | tr '\r' '\n' | grep '[^ ]' | tail -n 1
    exit 0
  fi
  left=$((left - 1))
  sleep 0.1
done
cat "$job/status" 2>/dev/null || echo killed
tr -d '\r' <"$job/log" | sed -n \
  -e "s/^Configuration file '\([^']*\)'.*/kept \1/p" \
  -e 's/.*warning: \(.*\) created as .*\.rpmnew.*/kept \1/p' \
  -e 's/.*warning: .* saved as \(.*\.rpmsave\).*/saved \1/p'
