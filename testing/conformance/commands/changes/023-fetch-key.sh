# from: install-mcr: fetch the key of the package repository
# script: crates/configurer/src/scripts/fetch_apt_key.sh
# user: root
# args: 'https://repos.mirantis.com/ubuntu/gpg' '/usr/share/keyrings/mirantis-archive-keyring.gpg'
