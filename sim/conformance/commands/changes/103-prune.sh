# from: uninstall-mcr: remove the engine's data
# script: configurer/src/scripts/prune_engine_data.sh
# user: root
# args: '/var/lib/docker' 'containerd'
