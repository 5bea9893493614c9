# from: hook
# user: root
systemctl is-active --quiet docker
