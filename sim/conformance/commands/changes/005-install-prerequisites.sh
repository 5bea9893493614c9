# from: prepare-hosts: install packages
# script: rig/src/scripts/apt_install.sh
# user: root
# args: 'apt-utils' 'socat'
