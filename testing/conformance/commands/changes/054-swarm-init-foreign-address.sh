# from: init-swarm: docker swarm init
# script: crates/product/src/swarm/scripts/init_swarm.sh
# user: root
# args: '10.99.9.9:2377' ''
