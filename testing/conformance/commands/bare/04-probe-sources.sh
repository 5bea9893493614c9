# from: probe-sources
# script: crates/configurer/src/scripts/probe_sources.sh
# user: lab
# args: 'https://registry-1.docker.io/v2/' 'https://repos.mirantis.com/ubuntu/gpg'
