# from: install-mke: status of the installer
# script: crates/product/src/installer/status.sh
# user: root
# args: 'ucp'
