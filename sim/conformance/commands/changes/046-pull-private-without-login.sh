# from: pull-mke-images: pull
# script: configurer/src/scripts/pull_images.sh
# user: root
# args: '' 'private.lab/mirantis/busybox:1'
