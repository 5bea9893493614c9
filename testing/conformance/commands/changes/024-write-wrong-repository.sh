# from: install-mcr: write the repository
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/apt/sources.list.d/mirantis.sources' '0644' 'root:root' '7d726a365edc55a0613f35513d19f0d6fe5700a9fe34f9722fbd87d4ba6fc964'
# stdin: Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: nosuch\nArchitectures: amd64\nComponents: stable-20.10\nSigned-by: /usr/share/keyrings/mirantis-archive-keyring.gpg\n
