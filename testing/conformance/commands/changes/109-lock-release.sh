# from: lock: release
# script: crates/product/src/run/scripts/release_lock.sh
# user: root
# args: '0a1b2c3d'
