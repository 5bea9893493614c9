version: 0.1
log: { level: info }
storage:
  filesystem: { rootdirectory: /data }
  delete: { enabled: true }
http:
  addr: ":443"
  tls: { certificate: /tls/services.crt, key: /tls/services.key }
