# from: uninstall-mcr: stop the engine
# script: configurer/src/scripts/stop_engine.sh
# user: root
# args: 'prune'
