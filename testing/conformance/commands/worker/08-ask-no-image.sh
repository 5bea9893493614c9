# from: list-mke-images: ask the installer
# script: crates/product/src/installer/ask.sh
# user: root
# args: 'mirantis/ucp:3.8.8' '--volume=/var/run/docker.sock:/var/run/docker.sock' 'mirantis/ucp:3.8.8' 'images' '--list'
