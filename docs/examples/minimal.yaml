# The smallest useful cluster: one manager, one worker, both reached over SSH.
# Set MKE_ADMIN_PASSWORD in the environment before you run launchpad.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata:
  name: my-cluster
spec:
  hosts:
    - role: manager
      ssh:
        address: 10.0.0.11
        user: ops
        keyPath: ~/.ssh/id_ed25519
    - role: worker
      ssh:
        address: 10.0.0.21
        user: ops
        keyPath: ~/.ssh/id_ed25519
  mcr:
    channel: stable-25.0
    # The swarm's default address pool would overlap these hosts.
    swarmInstallFlags: [--default-addr-pool=10.128.0.0/16]
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD}
    installFlags:
      - --san=mke.example.com
