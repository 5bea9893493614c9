# For simulated hosts: the built-in example of `launchpad rehearse`, three managers and five workers.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: rehearsal
spec:
  hosts:
    - name: m1
      role: manager
      ssh: {address: 10.0.0.11, user: ubuntu}
    - name: m2
      role: manager
      ssh: {address: 10.0.0.12, user: ubuntu}
    - name: m3
      role: manager
      ssh: {address: 10.0.0.13, user: ubuntu}
    - name: w1
      role: worker
      ssh: {address: 10.0.0.21, user: ubuntu}
    - name: w2
      role: worker
      ssh: {address: 10.0.0.22, user: ubuntu}
    - name: w3
      role: worker
      ssh: {address: 10.0.0.23, user: ubuntu}
    - name: w4
      role: worker
      ssh: {address: 10.0.0.24, user: ubuntu}
    - name: w5
      role: worker
      ssh: {address: 10.0.0.25, user: ubuntu}
      hooks:
        apply:
          before:
            - grep -q '^ID=ubuntu' /etc/os-release
          after:
            - sudo docker info --format '{{.Swarm.LocalNodeState}}'
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: a-rehearsal-needs-no-secret
    installFlags:
      - --san=mke.example.com
