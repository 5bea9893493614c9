# A plain Docker swarm on Debian or Ubuntu hosts. It survives the loss of one manager. See docs/swarm.md.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: swarm
metadata:
  name: shop
spec:
  hostDefaults:
    all:
      ssh: {user: ops}
      # By default, the engine never rotates the logs of containers.
      mcrConfig: {log-opts: {max-size: 50m, max-file: "3"}}
  hosts:
    - {name: m1, role: manager, ssh: {address: 192.168.1.11}}
    - {name: m2, role: manager, ssh: {address: 192.168.1.12}}
    - {name: m3, role: manager, ssh: {address: 192.168.1.13}}
    - {name: w1, role: worker, ssh: {address: 192.168.1.21}}
  cluster:
    protect: true # refuse destructive changes; set to false to restore a backup
