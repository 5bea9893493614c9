version: 0.1
log: { level: info }
storage:
  filesystem: { rootdirectory: /data }
http:
  addr: ":443"
  tls: { certificate: /tls/services.crt, key: /tls/services.key }
auth:
  htpasswd: { realm: lab, path: /etc/registry-htpasswd }
