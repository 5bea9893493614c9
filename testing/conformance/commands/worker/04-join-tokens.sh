# from: join-managers: read the join tokens
# script: crates/product/src/swarm/scripts/read_join_tokens.sh
# user: root
