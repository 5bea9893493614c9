# from: install-mke: status of the installer
# script: product/src/installer/status.sh
# user: root
# args: 'ucp'
