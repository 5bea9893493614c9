# from: join-managers: ask the manager how it is
# script: crates/product/src/swarm/scripts/probe_manager.sh
# user: root
# args: '443'
