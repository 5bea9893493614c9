apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata: {name: toy}
spec:
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.77.1.1, user: lab}}
    - {name: r1, role: msr, ssh: {address: 10.77.1.21, user: lab}}
    - name: w1
      role: worker
      ssh: {address: 10.77.1.11, user: lab}
      mcrConfig: {labels: [site=east]}
      environment: {SITE: east}
      hooks: {apply: {after: [echo east]}}
    - {name: w2, role: worker, ssh: {address: 10.77.1.12, user: lab}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, adminUsername: admin, adminPassword: "${PASSWORD}", installFlags: [--san=10.77.1.1]}
  msr: {version: 2.9.27}
  cluster: {prune: true}
