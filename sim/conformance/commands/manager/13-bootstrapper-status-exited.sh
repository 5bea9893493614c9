# from: install-mke: status of the installer
# script: product/src/mke/installer/status.sh
# user: root
# args: 'ucp'
