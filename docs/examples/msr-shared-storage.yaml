# Three replicas of MSR that keep their images on one NFS share. See docs/msr.md.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata:
  name: registry
spec:
  hostDefaults:
    all:
      ssh: {user: ops, keyPath: ~/.ssh/id_ed25519}
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.0.0.11}}
    - {name: r1, role: msr, ssh: {address: 10.0.0.31}}
    - {name: r2, role: msr, ssh: {address: 10.0.0.32}}
    - {name: r3, role: msr, ssh: {address: 10.0.0.33}}
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.9.7
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD}
    installFlags:
      - --san=mke.example.com # the MSR hosts must be able to reach this name
  msr:
    version: 2.9.28
    installFlags:
      - --dtr-external-url=https://registry.example.com
      - --nfs-storage-url=nfs://nfs.example.com/msr
