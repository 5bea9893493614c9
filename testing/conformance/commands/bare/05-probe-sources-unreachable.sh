# from: probe-sources
# script: crates/configurer/src/scripts/probe_sources.sh
# user: lab
# args: 'http://127.0.0.1:1/' 'https://nosuch.invalid/' 'https://repos.mirantis.com/nosuch'
