# from: init-swarm: docker swarm init
# script: crates/product/src/swarm/scripts/init_swarm.sh
# user: root
# args: '10.77.1.11:2377' ''
