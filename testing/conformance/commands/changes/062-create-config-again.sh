# from: install-mke: docker config create
# script: crates/product/src/mke/scripts/create_config.sh
# user: root
# args: 'com.docker.ucp.config'
# stdin: [auth]\n  sessions = 6\n
