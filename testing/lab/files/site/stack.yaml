# Two services that depend on the files of one node, although no constraint says so.
# The kernel may lack IPVS, so the services use neither virtual addresses nor the routing mesh.
version: "3.8"
services:
  db:
    image: ${DATABASE}
    stop_grace_period: 2m
    # `docker service update` reorders several mounts, and then replaces the task.
    volumes:
      - data:/data
      - {type: tmpfs, target: /scratch}
      - /etc/hostname:/etc/node:ro
    ports:
      - {target: 5432, published: 5432, mode: host}
    deploy: {endpoint_mode: dnsrr}
  reports:
    image: busybox:1
    command: [sleep, "99999"]
    stop_signal: SIGKILL
    volumes:
      - /srv/reports:/reports:ro
    deploy: {endpoint_mode: dnsrr}
volumes:
  data:
