# from: install-mcr: write the repository
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/apt/sources.list.d/mirantis.sources' '0644' 'root:root' '184ee1543c849bfcba88c4d07d4abcb66d21a459802b0077db536117a913606a'
# stdin: Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: jammy\nArchitectures: amd64\nComponents: stable-20.10\nSigned-by: /usr/share/keyrings/mirantis-archive-keyring.gpg\n
