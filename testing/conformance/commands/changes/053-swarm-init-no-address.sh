# from: init-swarm: docker swarm init
# script: crates/product/src/swarm/scripts/init_swarm.sh
# user: root
# args: 'nosuch0' ''
