# `front` answers an HTTP request with 200 if it reaches the tasks of `back` on three nodes, and otherwise with 503.
# The kernel may lack IPVS, so the services use neither virtual addresses nor the routing mesh.
version: "3.8"
services:
  back:
    image: mirantis/busybox:1
    command: [sh, -c, "echo ok >/tmp/index.html && exec httpd -f -h /tmp"]
    deploy: {mode: global, endpoint_mode: dnsrr}
    stop_signal: SIGKILL
  front:
    image: mirantis/busybox:1
    environment:
      ANSWER: |
        while read -r header && [ $${#header} -gt 1 ]; do :; done
        reached=$$(nslookup -type=a back. | sed -n 's/^Address: \([0-9.]*\)$$/\1/p' | while read -r address; do
            timeout 2 wget -q -O- "http://$$address/" || break
        done 2>/dev/null | wc -l)
        [ "$$reached" = 3 ] && status=200 || status=503
        printf 'HTTP/1.0 %s Health\r\nContent-Length: 0\r\n\r\n' $$status
    command: [nc, -ll, -p, "8080", -e, sh, -c, 'eval "$$ANSWER"']
    ports:
      - {target: 8080, published: 8080, mode: host}
    deploy: {mode: global, endpoint_mode: dnsrr}
    stop_signal: SIGKILL
