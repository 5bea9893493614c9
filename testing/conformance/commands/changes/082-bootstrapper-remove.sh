# from: install-mke: remove the installer
# user: root
docker rm --force ucp
