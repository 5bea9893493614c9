# from: label-nodes: read nodes of the swarm
# script: product/src/mke/scripts/read_nodes.sh
# user: root
# args: '{{node-id}}'
