# from: rig: write a file
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/launchpad-test' '0644' 'root:root' '0000000000000000000000000000000000000000000000000000000000000000'
# stdin: what was sent\n
