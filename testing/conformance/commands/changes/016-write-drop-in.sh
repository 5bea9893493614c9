# from: prepare-hosts: write the proxy drop-in
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/systemd/system/docker.service.d/http-proxy.conf' '0600' 'root:root' 'd8c57af2ee96956089c89f20ad4f155ff945d78ea4923b5538a23bab4afe7612'
# stdin: [Service]\nEnvironment="HTTP_PROXY=http://proxy.example:3128"\n
