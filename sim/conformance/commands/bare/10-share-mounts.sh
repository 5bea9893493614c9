# from: install-mcr: share mounts
# script: configurer/src/scripts/share_mounts.sh
# user: root
