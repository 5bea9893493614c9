# from: prepare-hosts: install packages
# script: crates/rig/src/scripts/apt_repair.sh crates/rig/src/scripts/apt_install.sh
# user: root
# args: 'apt-utils' 'socat'
