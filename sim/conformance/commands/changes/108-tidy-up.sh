# from: clean-up: tidy up
# script: configurer/src/scripts/remove_records.sh
# user: root
# args: '/var/lib/launchpad/owned.json'
