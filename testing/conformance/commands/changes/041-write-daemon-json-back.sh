# from: configure-mcr: write /etc/docker/daemon.json
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/docker/daemon.json' '0600' 'root:root' 'ca3d163bab055381827226140568f3bef7eaac187cebd76878e0b63e9e442356'
# stdin: {}\n
