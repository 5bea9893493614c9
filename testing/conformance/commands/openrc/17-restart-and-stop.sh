# from: hook
# user: root
rc-service own restart; echo "status $?"
rc-service own stop; echo "status $?"
