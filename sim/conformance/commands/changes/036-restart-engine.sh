# from: restart-mcr: restart the engine
# script: configurer/src/scripts/restart_engine.sh
# user: root
