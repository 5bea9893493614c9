# The cluster of the client tests.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: clients
spec:
  hosts:
    - role: manager
      ssh: {address: 10.0.0.11, user: ubuntu}
    - role: worker
      ssh: {address: 10.0.0.21, user: ubuntu}
    - role: worker
      ssh: {address: 10.0.0.22, user: rocky}
    - role: worker
      ssh: {address: 10.0.0.23, user: sles}
    - role: worker
      ssh:
        address: 10.0.0.24
        user: ubuntu
        bastion: {address: 10.0.0.5, user: ubuntu}
  mcr:
    channel: stable-25.0
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: a-rehearsal-needs-no-secret
    installFlags:
      - --san=mke.example.com
