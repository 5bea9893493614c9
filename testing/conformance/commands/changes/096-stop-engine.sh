# from: uninstall-mcr: stop the engine
# script: crates/configurer/src/scripts/stop_engine.sh
# user: root
# args: 'prune'
