# from: leave-swarm: docker swarm leave
# script: crates/configurer/src/scripts/leave_swarm.sh
# user: root
# host: w1
