# from: pull-mke-images: pull
# script: crates/configurer/src/scripts/pull_images.sh
# user: root
# args: '/run/launchpad/docker-config-0a1b2c3d' 'private.lab/mirantis/busybox:1'
