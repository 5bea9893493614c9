# from: restart-mcr: restart the engine
# script: crates/configurer/src/scripts/restart_engine.sh
# user: root
