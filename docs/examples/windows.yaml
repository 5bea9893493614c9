# A Linux manager and a Windows worker. See docs/install.md.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: mixed
spec:
  hosts:
    - name: m1
      role: manager
      ssh: {address: 10.0.0.11, user: ops, keyPath: ~/.ssh/id_ed25519}
    - name: win1
      role: worker
      winRM:
        address: 10.0.0.31
        user: Administrator
        password: ${WINRM_PASSWORD}
        useNTLM: true # encrypts the messages, so the host needs no certificate
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.9.7
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD}
    installFlags:
      - --san=mke.example.com
