# from: init-swarm: docker swarm init
# script: product/src/mke/scripts/init_swarm.sh
# user: root
# args: 'nosuch0' ''
