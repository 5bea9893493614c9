# from: clean-up: write /etc/environment
# script: crates/rig/src/scripts/write_file.sh
# user: root
# args: '/etc/environment' '0644' 'root:root' 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'
# stdin: 
