apiVersion: launchpad.mirantis.com/mke/v1.6
kind: swarm
metadata: {name: demo}
spec:
  hosts:
    - {name: m1, role: manager, ssh: {address: 10.77.1.1, user: lab, keyPath: ./id_ed25519}}
    - {name: m2, role: manager, ssh: {address: 10.77.1.2, user: lab, keyPath: ./id_ed25519}}
    - {name: m3, role: manager, ssh: {address: 10.77.1.3, user: lab, keyPath: ./id_ed25519}}
