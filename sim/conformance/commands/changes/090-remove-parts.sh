# from: uninstall-mke: remove the containers and volumes
# script: configurer/src/scripts/remove_mke_containers.sh
# user: root
