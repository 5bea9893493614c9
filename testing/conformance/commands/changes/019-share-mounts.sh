# from: install-mcr: share mounts
# script: crates/configurer/src/scripts/share_mounts.sh
# user: root
