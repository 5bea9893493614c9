# from: join-managers: read the swarm membership
# script: configurer/src/scripts/read_membership.sh
# user: root
