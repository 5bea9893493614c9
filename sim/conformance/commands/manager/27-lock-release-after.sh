# from: lock: release
# script: product/src/mke/scripts/release_lock.sh
# user: root
# args: '0a1b2c3d'
