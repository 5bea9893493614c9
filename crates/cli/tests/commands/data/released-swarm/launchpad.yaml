apiVersion: launchpad.mirantis.com/mke/v1.6
kind: swarm
metadata: {name: toy}
spec:
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.77.1.1, user: lab}}
    - {name: w1, role: worker, ssh: {address: 10.77.1.11, user: lab}}
    - {name: w2, role: worker, ssh: {address: 10.77.1.12, user: lab}}
  mcr: {swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]}
