# from: install-mke: follow the installer
# script: product/src/mke/installer/follow.sh
# user: root
# args: 'ucp'
