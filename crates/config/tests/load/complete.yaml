apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata:
  name: prod-east
spec:
  hosts:
  - role: manager
    name: m1
    ssh:
      {address: 10.1.0.11, user: ops, port: 22, keyPath: ~/.ssh/ops,
      bastion: {address: jump.example.net, user: ops}}
    privateInterface: ens5
    swarmAddress: 10.1.0.11
    mcrConfig: {debug: true, log-opts: {max-size: 10m, max-file: 3}}
    environment:
      HTTPS_PROXY: "http://proxy.example.net:3128"
      VERSION: 3.10
      API_TOKEN: hunter2
    hooks:
      apply: {before: ["uptime"], after: ["docker ps -q"]}
      reset:
        before: ["curl --password hunter2 x"]
        after: ["rm -rf /opt/demo"]
    imageDir: ./images
    sudodocker: yes
    mcrupgradeskip: on
  - role: worker
    winRM: {address: 10.1.0.30, user: Administrator, password: "${WINPW}",
            useHTTPS: true, insecure: true, useNTLM: false, port: 5986}
  - role: msr
    openSSH: {address: msr1, user: ops, port: 2222, keyPath: ~/k, configPath: ~/c,
              options: {StrictHostKeyChecking: true, ConnectTimeout: 10, Ciphers: [aes128-gcm@openssh.com, aes256-ctr]},
              disableMultiplexing: true}
  - role: worker
    localhost: {enabled: true}
  mcr:
    channel: stable-25.0
    repoURL: https://repos.mirantis.com
    installURLWindows: https://get.mirantis.com/install.ps1
    license: ""
    prune: true
    swarmInstallFlags: ["--default-addr-pool=172.30.0.0/16"]
    swarmUpdateCommands: ["swarm update --cert-expiry 720h"]


    additionalRuntimes: x
    defaultRuntime: x
    installScriptRemoteDirLinux: x
    forceUpgrade: true

  mke:
    version: 3.8.10
    adminUsername: admin
    adminPassword: "${MKE_PW}"
    installFlags:
    - --san=mke.example.net
    - "--pod-cidr=10.244.0.0/16"
    - --controller-port 8443
    upgradeFlags: ["--manual-worker-upgrade"]
    configFile: mke.toml
    licenseFilePath: ./mke.lic
    caCertPath: ~/ca.pem
    certPath: ~/cert.pem
    keyPath: ~/key.pem
    cloud: {provider: azure, configFile: azure.json}
    nodesHealthRetry: 3
  msr:
    version: "2.9.28"
    replicaIDs: sequential
    installFlags: ["--ucp-insecure-tls", "--replica-https-port 4443", "--ucp-password=hunter2"]
    upgradeFlags: ["--debug"]
    caCertPath: ~/ca.pem
  cluster:
    prune: true
