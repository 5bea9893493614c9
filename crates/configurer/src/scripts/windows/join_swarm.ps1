# Joins a swarm: the input is the request, so that the token is in no list of processes.
$status, $said = Ask-Engine 'POST' '/swarm/join' (Read-Text) 110
if ($status -ne 200) { Complain "the engine refused: $said $status"; exit 1 }
