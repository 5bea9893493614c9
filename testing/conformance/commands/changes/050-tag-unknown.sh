# from: pull-mke-images: docker tag
# script: crates/configurer/src/scripts/tag_images.sh
# user: root
# args: 'mirantis/busybox:1' 'mirantis/busybox:4' 'mirantis/nosuch:1' 'x:1'
