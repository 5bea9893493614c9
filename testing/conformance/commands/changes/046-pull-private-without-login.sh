# from: pull-mke-images: pull
# script: crates/configurer/src/scripts/pull_images.sh
# user: root
# args: '' 'private.lab/mirantis/busybox:1'
