# from: uninstall-mke: remove the services
# script: product/src/mke/scripts/remove_mke_services.sh
# user: root
