# Prints the state of a running manager as a compressed archive, and writes nothing on the host.
#
# $1 the engine's data directory
# $2 what to report if a key was replaced during the copy, or a file was removed before its turn
cd "$1" || exit
# `worker` has the tasks of this host, which a restored node must not believe to be running. Files
# with `.tmp` are reserved space. The order puts the snapshots before the log, which must be newer.
members() { find swarm -path swarm/worker -prune -o ! -name '*.tmp' -print | LC_ALL=C sort; }
keys() { find swarm/certificates swarm/*.json -type f -exec cksum {} + | sort; }
before=$(keys)
listed=$(members)
# shellcheck disable=SC2086 # the engine's file names have no spaces
tar -czf - --no-recursion $listed
status=$?
if [ "$before" != "$(keys)" ] || { [ $status -gt 1 ] && [ "$listed" != "$(members)" ]; }; then
  echo "$2" >&2
  exit 1
fi
# With 1, tar reports that a file has changed while it was read. launchpad checks the log itself.
[ $status = 1 ] || exit $status
