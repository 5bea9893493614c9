# from: leave-swarm: read the swarm membership
# script: configurer/src/scripts/read_membership.sh
# user: root
