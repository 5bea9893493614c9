# from: install-mcr: refresh the package index
# script: crates/rig/src/scripts/apt_update.sh
# user: root
