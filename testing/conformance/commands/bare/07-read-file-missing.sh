# from: rig: read a file
# script: crates/rig/src/scripts/read_file.sh
# user: root
# args: '/etc/docker/daemon.json'
