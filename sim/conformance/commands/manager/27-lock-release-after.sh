# from: lock: release
# script: product/src/run/scripts/release_lock.sh
# user: root
# args: '0a1b2c3d'
