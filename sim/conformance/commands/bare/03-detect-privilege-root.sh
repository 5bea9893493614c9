# from: rig: find out how a command becomes root
# script: rig/src/privilege.sh rig/src/scripts/print_privilege.sh
# user: root
