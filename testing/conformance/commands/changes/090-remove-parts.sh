# from: uninstall-mke: remove the containers and volumes
# script: crates/configurer/src/scripts/remove_mke_containers.sh
# user: root
