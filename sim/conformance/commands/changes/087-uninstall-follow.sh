# from: uninstall-mke: follow the installer
# script: product/src/installer/follow.sh
# user: root
# args: 'ucp'
