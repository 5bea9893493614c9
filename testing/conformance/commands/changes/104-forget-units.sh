# from: uninstall-mcr: let systemd read its units again
# script: crates/configurer/src/scripts/forget_units.sh
# user: root
