# from: install-mcr: refresh the package index
# script: rig/src/scripts/apt_update.sh
# user: root
