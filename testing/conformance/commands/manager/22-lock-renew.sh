# from: lock: renew
# script: crates/product/src/run/scripts/renew_lock.sh
# user: root
# args: '0a1b2c3d'
