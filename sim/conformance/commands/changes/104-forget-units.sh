# from: uninstall-mcr: let systemd read its units again
# script: configurer/src/scripts/forget_units.sh
# user: root
