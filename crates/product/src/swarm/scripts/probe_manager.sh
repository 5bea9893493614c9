
command -v docker >/dev/null || { echo "docker: not found" >&2; exit 127; }
timeout 10 docker node ls -q >/dev/null 2>&1 || { echo "the swarm does not answer"; exit 0; }
[ -n "$1" ] || { echo well; exit 0; }
code=$(curl -ks --noproxy "*" -m 5 -o /dev/null -w '%{http_code}' "https://${2:-127.0.0.1}:$1/_ping") || [ $? != 127 ] || exit 127
case $code in
  200) echo well ;;
  000) echo "MKE does not answer" ;;
  *) echo "MKE answers with status $code" ;;
esac
