# from: configure-mcr: write /etc/docker/daemon.json
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/docker/daemon.json' '0600' 'root:root' '7d5163e4f5f0738c6d88f3fb3a5f780083ec4bcf95c22b288b9c0634183a98db'
# stdin: {\n  "log-driver": "json-file",\n  "log-opts": {\n    "max-size": "10m"\n  },\n  "labels": [\n    "zone=a"\n  ]\n}\n
