exec docker restart ucp-controller >/dev/null
