# from: uninstall-mke: start the installer
# script: crates/product/src/installer/start.sh
# user: root
# args: '--id $(docker info --format '\''{{.Swarm.Cluster.ID}}'\'') --purge-config' '--name=ucp' '--label=com.mirantis.launchpad.operation=uninstall-ucp' '--label=com.mirantis.launchpad.version=3.8.8' '--label=com.mirantis.launchpad.request=0123456789abcdef0123456789abcdef' '--volume=/var/run/docker.sock:/var/run/docker.sock' 'mirantis/ucp:3.8.8' 'uninstall-ucp'
# stdin: 
