# from: prepare-hosts: let systemd read its units again
# script: crates/configurer/src/scripts/reload_units.sh
# user: root
