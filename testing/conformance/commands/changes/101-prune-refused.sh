# from: uninstall-mcr: remove the engine's data
# script: crates/configurer/src/scripts/prune_engine_data.sh
# user: root
# args: '/var/lib' 'containerd'
