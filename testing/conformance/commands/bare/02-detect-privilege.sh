# from: rig: find out how a command becomes root
# script: crates/rig/src/privilege.sh crates/rig/src/scripts/print_privilege.sh
# user: lab
