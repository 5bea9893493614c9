# from: prepare-hosts: write /etc/environment
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/environment' '0644' 'root:root' '55449e853c1a7c84b97c1d337926617008d3c3d752435ea25169700b31556c40'
# stdin: HTTP_PROXY=http://proxy.example:3128\nNO_PROXY=localhost,10.77.0.0/16\n
