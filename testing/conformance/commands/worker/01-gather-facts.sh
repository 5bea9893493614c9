# from: gather-facts
# script: crates/product/src/facts/discover.sh
# user: lab
# args: 'launchpad-0a1b2c3d' 'detect' '443' '' 'ucp'
