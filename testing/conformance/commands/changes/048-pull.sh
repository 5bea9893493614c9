# from: pull-mke-images: pull
# script: crates/configurer/src/scripts/pull_images.sh
# user: root
# args: '' 'mirantis/ucp:3.8.8' 'mirantis/busybox:1'
