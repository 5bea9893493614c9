# from: uninstall-mcr: remove the packages of the engine
# script: crates/rig/src/scripts/apt_repair.sh crates/rig/src/scripts/apt_remove.sh
# user: root
# args: 'purge' 'containerd.io' 'docker-ee' 'docker-ee-cli'
