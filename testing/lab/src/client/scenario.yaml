# What the hosts of the client tests are like.
hosts:
  - host: 10.0.0.21
    ssh:
      methods: [publickey, password]
      password: a-password
      max-sessions: 3
  - {host: 10.0.0.22, os: rocky-9}
  - host: 10.0.0.23
    os: sles-15
    ssh:
      methods: [publickey, keyboard-interactive]
      password: a-password
  - {host: 10.0.0.24, architecture: arm64, init: openrc, troubles: [noexec-tmp]}
