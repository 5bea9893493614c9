# from: join-managers: read the join tokens
# script: product/src/mke/scripts/read_join_tokens.sh
# user: root
