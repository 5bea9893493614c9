# from: pull-mke-images: docker tag
# script: crates/configurer/src/scripts/tag_images.sh
# user: root
# args: 'private.lab/mirantis/busybox:1' 'mirantis/busybox:2' 'mirantis/busybox:1' 'mirantis/busybox:3'
