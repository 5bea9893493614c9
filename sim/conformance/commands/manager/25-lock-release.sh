# from: lock: release
# script: product/src/run/scripts/release_lock.sh
# user: root
# args: 'ffffffff'
