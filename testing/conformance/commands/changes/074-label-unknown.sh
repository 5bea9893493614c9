# from: label-nodes: read nodes of the swarm
# script: crates/product/src/swarm/scripts/read_nodes.sh
# user: root
# args: 'nosuch' 'neither'
