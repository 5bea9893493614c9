# from: lock: acquire
# script: crates/product/src/run/scripts/acquire_lock.sh
# user: root
# args: '{"run_id":"0a1b2c3d","owner":"somebody@somewhere","command":"apply","started_at":"2026-01-01T00:00:00Z"}' '' 'keep' '120'
