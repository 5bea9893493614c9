# from: join-workers: ask how it is
# script: crates/product/src/swarm/scripts/probe_manager.sh
# user: root
# args: '443'
