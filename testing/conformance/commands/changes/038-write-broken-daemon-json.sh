# from: configure-mcr: write /etc/docker/daemon.json
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/docker/daemon.json' '0600' 'root:root' '7b2551266d0b3de93bad90e7a5e1c6fa46e650bb1d30ff2e3835b6c66a9f6d64'
# stdin: {\n  "nosuch": true\n}\n
