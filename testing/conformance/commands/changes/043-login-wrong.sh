# from: authenticate-docker: docker login
# script: crates/configurer/src/scripts/log_in_to_registry.sh
# user: root
# args: '/run/launchpad/docker-config-0a1b2c3d' 'puller' 'private.lab'
# stdin: wrong
