apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: from-windows}
spec:
  hosts:
    - {role: manager, ssh: {address: 10.1.0.1, user: ops}}
    - {role: worker, winRM: {address: 10.1.0.2, user: Administrator, password: pass-word}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, adminUsername: admin, adminPassword: admin-password}
