# from: install-mcr: start the engine
# script: configurer/src/scripts/start_engine.sh
# user: root
