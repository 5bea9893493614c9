# These are the addresses that a fleet assigns, so that its facts match this file.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts:
    - {name: m1, role: manager, ssh: {address: 127.77.0.1, user: lab}}
    - {name: w1, role: worker, ssh: {address: 127.77.0.2, user: lab}}
    - {name: w2, role: worker, ssh: {address: 127.77.0.3, user: lab}}
  hostDefaults: {all: {mcrConfig: {labels: [site=east]}}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, adminUsername: admin, adminPassword: "${PASSWORD}", installFlags: [--san=127.77.0.1]}
