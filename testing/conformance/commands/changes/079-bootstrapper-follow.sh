# from: install-mke: follow the installer
# script: crates/product/src/installer/follow.sh
# user: root
# args: 'ucp'
