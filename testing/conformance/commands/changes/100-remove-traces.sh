# from: uninstall-mcr: remove the engine's networks
# script: crates/configurer/src/scripts/remove_engine_traces.sh
# user: root
# args: '/var/lib/docker'
