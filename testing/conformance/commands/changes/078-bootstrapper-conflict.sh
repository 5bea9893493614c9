# from: install-mke: start the installer
# script: crates/product/src/installer/start.sh
# user: root
# args: '--san=10.77.1.1' '--name=ucp' '--label=com.mirantis.launchpad.operation=install' '--label=com.mirantis.launchpad.version=3.8.8' '--label=com.mirantis.launchpad.request=0123456789abcdef0123456789abcdef' '--volume=/var/run/docker.sock:/var/run/docker.sock' 'mirantis/ucp:3.8.8' 'install'
# stdin: UCP_ADMIN_USER=admin\nUCP_ADMIN_PASSWORD=orcaorcaorca\n
