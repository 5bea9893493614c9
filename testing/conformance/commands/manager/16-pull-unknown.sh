# from: pull-mke-images: pull
# script: crates/configurer/src/scripts/pull_images.sh
# user: root
# args: '' 'mirantis/ucp:9.9.9' 'mirantis/nosuch:1'
