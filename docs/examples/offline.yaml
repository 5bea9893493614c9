# A site without internet access that has its own package repository and registry.
# With `apply --bundle`, omit `repoURL` and `imageRepo`. See docs/offline.md.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: offline
spec:
  hostDefaults:
    all:
      ssh: {user: ops, keyPath: ~/.ssh/id_ed25519}
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.0.0.11}}
    - {name: w1, role: worker, ssh: {address: 10.0.0.21}}
  mcr:
    channel: stable-25.0
    repoURL: https://packages.example.net
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.9.7
    imageRepo: registry.example.net/mirantis # login: REGISTRY_USERNAME, REGISTRY_PASSWORD
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD}
    installFlags:
      - --san=mke.example.com
