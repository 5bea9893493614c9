# from: prepare-hosts: let systemd read its units again
# script: configurer/src/scripts/reload_units.sh
# user: root
