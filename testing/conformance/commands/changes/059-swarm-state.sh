# from: init-swarm: read the swarm membership
# script: crates/configurer/src/scripts/read_membership.sh
# user: root
