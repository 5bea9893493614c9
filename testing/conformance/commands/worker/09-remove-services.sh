# from: uninstall-mke: remove the services
# script: crates/product/src/mke/scripts/remove_mke_services.sh
# user: root
