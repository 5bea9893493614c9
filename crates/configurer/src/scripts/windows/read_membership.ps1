# Prints state, node id and cluster id of the local node, whether it is a manager, and what is wrong.
$status, $text = Ask-Engine 'GET' '/info' '' 20
if ($status -ne 200) { throw "the engine says ${status}: $text" }
$swarm = ($text | ConvertFrom-Json).Swarm
$manages = "$($swarm.ControlAvailable)".ToLowerInvariant()
Say "$($swarm.LocalNodeState) $($swarm.NodeID) $($swarm.Cluster.ID) $manages $($swarm.Error)".TrimEnd()
