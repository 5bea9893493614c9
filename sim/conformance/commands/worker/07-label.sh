# from: label-nodes: read nodes of the swarm
# script: product/src/swarm/scripts/read_nodes.sh
# user: root
# args: 'nosuch'
