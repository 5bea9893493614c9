# from: leave-swarm: docker swarm leave
# script: configurer/src/scripts/leave_swarm.sh
# user: root
