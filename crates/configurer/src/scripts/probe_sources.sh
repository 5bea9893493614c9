
# Repositories of the system that dnf may use. A host of RHEL that is not registered has none.
if [ -d /etc/yum.repos.d ]; then
  for list in /etc/yum.repos.d/*.repo; do
    case $list in */docker-ee.repo) ;; *) cat "$list" 2>/dev/null ;; esac
  done | awk '
    /^\[/ { count += is_on; is_on = 1 }
    /^enabled *= *(0|no|No|false|False|off)/ { is_on = 0 }
    END { print "repositories 0", count + is_on }'
fi
command -v curl >/dev/null || exit 0
# The address may hold a password, and argument lists are for everybody to read.
probe() {
  printf 'url = %s\n' "$url" |
    curl -K - -sSL -o /dev/null --connect-timeout 8 -m 20 -w '%{http_code}' "$@" 2>&1
}
ask() {
  said=$(probe)
  status=$?
  # Many hosts ask at the same moment: one that was too slow to answer is asked again.
  if [ "$status" = 28 ]; then
    said=$(probe)
    status=$?
  fi
  # A certificate that only the engine is told to trust: curl has to be told, too.
  place=${url#https://}
  for ca in /etc/docker/certs.d/"${place%%/*}"/*.crt; do
    # 35 where a trusted CA has the same name and another key.
    case $status in 35 | 60) ;; *) continue ;; esac
    [ -e "$ca" ] || continue
    said=$(probe --cacert "$ca")
    status=$?
  done
  printf '%s %s %s\n' "$url" "$status" "$(printf '%s' "$said" | tr '\n' ' ')"
}
for url; do
  ask &
done
wait
