# from: lock: release
# script: product/src/mke/scripts/release_lock.sh
# user: root
# args: 'ffffffff'
