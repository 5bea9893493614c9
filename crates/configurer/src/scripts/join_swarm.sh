
answer=$(curl -sS --max-time 110 --unix-socket /var/run/docker.sock \
  -H 'Content-Type: application/json' -w ' %{http_code}' --data-binary @- \
  http://localhost/swarm/join) || exit 1
case $answer in
  *' 200') ;;
  *) printf 'the engine refused: %s\n' "$answer" >&2; exit 1 ;;
esac
