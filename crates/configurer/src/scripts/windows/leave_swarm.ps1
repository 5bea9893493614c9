# Leaves the swarm; a node that has left already is well.
$status, $said = Ask-Engine 'POST' '/swarm/leave?force=1' '' 150
if ($status -ne 200 -and $said -notmatch 'not part of a swarm') { Complain $said; exit 1 }
