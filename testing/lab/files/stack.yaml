# On every node, `back` serves the name of the node, and `front` answers with what all tasks of `back` serve.
# The kernel may lack IPVS, so the services use neither virtual addresses nor the routing mesh.
version: "3.8"
services:
  back:
    image: mirantis/busybox:1
    environment:
      NODE: "{{.Node.Hostname}}"
    command: [sh, -c, "echo $$NODE >/tmp/index.html && exec httpd -f -h /tmp"]
    deploy: {mode: global, endpoint_mode: dnsrr}
    stop_signal: SIGKILL
  front:
    image: mirantis/busybox:1
    environment:
      ANSWER: |
        nslookup -type=a back. | sed -n 's/^Address: \([0-9.]*\)$$/\1/p' | while read -r address; do
            timeout 5 wget -q -O- "http://$$address/"
        done | sort
    command: [nc, -ll, -p, "8080", -e, sh, -c, 'eval "$$ANSWER"']
    ports:
      - {target: 8080, published: 8080, mode: host}
    deploy: {mode: global, endpoint_mode: dnsrr}
    stop_signal: SIGKILL
