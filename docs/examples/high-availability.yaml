# Three managers behind a load balancer. The cluster survives the loss of one.
# The load balancer forwards TCP ports 443 and 6443 to the managers.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: production
spec:
  hostDefaults:
    all:
      ssh: {user: ops, keyPath: ~/.ssh/id_ed25519}
      mcrConfig: {log-opts: {max-size: 10m}}
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.0.1.11}, labels: {zone: a}}
    - {name: m2, role: manager, ssh: {address: 10.0.2.11}, labels: {zone: b}}
    - {name: m3, role: manager, ssh: {address: 10.0.3.11}, labels: {zone: c}}
    - {name: w1, role: worker, ssh: {address: 10.0.1.21}, labels: {zone: a}}
    - {name: w2, role: worker, ssh: {address: 10.0.2.21}, labels: {zone: b}}
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.9.7
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD}
    installFlags:
      - --san=mke.example.com # the name of the load balancer
  cluster:
    protect: true # refuse destructive changes; set to false to restore a backup
