# Every key of launchpad.mirantis.com/mke/v1.6. docs/configuration.md explains them.
#
# A key is commented out if it needs a file, is an alternative to another key, or has no effect.
apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata:
  name: prod-east
spec:
  hostDefaults:                             # each entry takes the keys of a host
    all:
      ssh: {user: ops}
    manager:
      mcrConfig: {log-opts: {max-size: 50m}}
    worker:
      labels: {tier: apps}
    msr:
      labels: {tier: registry}

  hosts:
    - role: manager
      name: m1
      ssh:
        address: 10.1.0.11
        user: ops
        port: 22
        keyPath: ~/.ssh/id_ed25519
        # hostKey: ssh-ed25519 AAAA...      # deprecated: use known_hosts
        bastion:
          address: jump.example.net
          user: ops
          port: 22
          keyPath: ~/.ssh/id_ed25519
      privateInterface: ens5
      swarmAddress: 10.1.0.11
      mcrConfig:
        debug: true
        log-opts:
          max-size: 10m
      environment:
        HTTPS_PROXY: http://proxy.example.net:3128
        NO_PROXY: 10.0.0.0/8,.example.net
      labels:
        zone: east
      hooks:
        apply:
          before:
            - uptime
          afterFiles:
            - cat /etc/site/name
          after:
            - docker ps --quiet
        maintenance:
          before:
            - touch /tmp/offline
          after:
            - rm -f /tmp/offline
        reset:
          before:
            - uptime
          after:
            - df -h /var
      files:
        - dst: /etc/site/name
          data: production
          # src: ./name
          perm: "0644"
          user: root
          group: root
      # imageDir: ./images
      sudodocker: false
      sudooverride: false
      # sudoPassword: ${SUDO_PASSWORD}
      mcrupgradeskip: false

    - role: worker
      name: local
      localhost:
        enabled: true

    - role: worker
      openSSH:
        address: worker-2
        user: ops
        port: 22
        keyPath: ~/.ssh/id_ed25519
        # configPath: ~/.ssh/config
        options:
          StrictHostKeyChecking: true
        disableMultiplexing: false

    - role: worker
      winRM:
        address: 10.1.0.30
        user: Administrator
        port: 5986
        password: ${WINRM_PASSWORD:-change-me}
        useHTTPS: true
        insecure: false
        useNTLM: false
        tlsServerName: win-1.example.net
        # caCertPath: ./winrm-ca.pem
        # certPath: ./winrm-cert.pem
        # keyPath: ./winrm-key.pem
        # bastion: {address: jump.example.net, user: ops}

    - role: msr
      ssh:
        address: 10.1.0.41
        user: ops

  mcr:
    channel: stable-25.0
    # packages: [docker-ce]                 # only for a plain swarm, in place of `channel`
    repoURL: https://repos.mirantis.com
    installURLWindows: https://get.mirantis.com/install.ps1
    # repoKeys: [DD911E995A64A202E85907D6BC14F10B6D085F96]
    # installURLWindowsChecksum: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    license: ""                             # license of the engine, the text itself
    prune: false
    swarmInstallFlags:
      - --default-addr-pool=172.30.0.0/16
    swarmUpdateCommands:
      - swarm update --cert-expiry 720h
    # additionalRuntimes: nvidia            # no effect
    # defaultRuntime: runc                  # no effect
    # installScriptRemoteDirLinux: /tmp     # no effect
    # installURLWindowsAllowUnsigned: true  # no effect
    # forceUpgrade: true                    # no effect
    # installRecommends: true               # no effect

  mke:
    version: 3.8.8
    imageRepo: docker.io/mirantis
    adminUsername: admin
    adminPassword: ${MKE_ADMIN_PASSWORD:-change-me-now}
    installFlags:
      - --san=mke.example.net
      - --pod-cidr=10.244.0.0/16
    upgradeFlags:
      - --manual-worker-upgrade
    # configFile: ./ucp.toml                # or the text itself:
    configData: |
      [scheduling_configuration]
        enable_admin_ucp_scheduling = true
    # licenseFilePath: ./mke.lic
    # caCertPath: ./ca.pem
    # certPath: ./cert.pem
    # keyPath: ./key.pem
    # caCertData: ${MKE_CA}                 # the same three as text
    # certData: ${MKE_CERT}
    # keyData: ${MKE_KEY}
    cloud:
      provider: azure
      # configFile: ./azure.json            # or the text itself:
      configData: "{}"
    nodesHealthRetry: 3

  msr:
    version: 2.9.28
    imageRepo: docker.io/mirantis
    installFlags:
      - --ucp-insecure-tls
      - --replica-https-port=4443
    upgradeFlags:
      - --debug
    replicaIDs: sequential
    # caCertPath: ./msr-ca.pem
    # certPath: ./msr-cert.pem
    # keyPath: ./msr-key.pem
    # caCertData: ${MSR_CA}                 # the same three as text
    # certData: ${MSR_CERT}
    # keyData: ${MSR_KEY}

  cluster:
    prune: false
    protect: false
    remove: [qhsk9kz506vb5a9wr7o5u5mkz]

  update:
    maxUnavailable: 20%
    maxFailures: 0
    drain: always
    drainTimeout: 10m
    drainPolicy: stop
    ignoreWorkloads: [cleanup]
    mcr: channel

  data:
    disposable: [shop_cache]

  backup:
    directory: /srv/backups
    passphraseFile: /srv/launchpad/passphrase
    keep: 14
