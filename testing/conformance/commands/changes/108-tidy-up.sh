# from: clean-up: tidy up
# script: crates/configurer/src/scripts/remove_records.sh
# user: root
# args: '/var/lib/launchpad/owned.json'
