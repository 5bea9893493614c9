# from: install-mcr: start the engine
# script: crates/configurer/src/scripts/start_engine.sh
# user: root
