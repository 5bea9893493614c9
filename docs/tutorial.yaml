# For simulated hosts: the cluster of the tutorial.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: tutorial
spec:
  hostDefaults:
    worker:
      mcrConfig:
        log-opts: {max-size: 10m}
  # `fleet up` replaces the SSH addresses. The swarm addresses then identify managers that are down.
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.0.0.11, user: ubuntu}, swarmAddress: 10.0.0.11}
    - {name: m2, role: manager, ssh: {address: 10.0.0.12, user: ubuntu}, swarmAddress: 10.0.0.12}
    - {name: m3, role: manager, ssh: {address: 10.0.0.13, user: ubuntu}, swarmAddress: 10.0.0.13}
    - {name: w1, role: worker, ssh: {address: 10.0.0.21, user: ubuntu}}
    - {name: w2, role: worker, ssh: {address: 10.0.0.22, user: ubuntu}}
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: a-tutorial-needs-no-secret
    installFlags: [--san=mke.example.com]
