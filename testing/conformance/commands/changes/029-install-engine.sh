# from: install-mcr: install packages
# script: crates/rig/src/scripts/apt_repair.sh crates/rig/src/scripts/apt_install.sh
# user: root
# args: 'containerd.io' 'docker-ee-cli' 'docker-ee'
