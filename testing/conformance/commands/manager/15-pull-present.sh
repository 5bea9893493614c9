# from: pull-mke-images: pull
# script: crates/configurer/src/scripts/pull_images.sh
# user: root
# args: '' 'mirantis/ucp-agent:3.8.8' 'mirantis/ucp-controller:3.8.8' 'mirantis/ucp-proxy:3.8.8'
