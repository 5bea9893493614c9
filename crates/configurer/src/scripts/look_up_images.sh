# Asks the engine whether it could pull the images that are passed as arguments. The engine uses its own
# proxies and certificates, and stores nothing.
#
# Input: the value of `X-Registry-Auth`, or nothing.
# Prints `IMAGE STATUS ANSWER` for each image, and `own-login` if `docker` may have a login on this host.
auth=$(cat)
[ ! -s "${DOCKER_CONFIG:-$HOME/.docker}/config.json" ] || echo own-login
for image; do
  answer=$(
    { [ -z "$auth" ] || printf 'header = "X-Registry-Auth: %s"\n' "$auth"; } |
      curl -K - -sS -m 45 --noproxy '*' --unix-socket /var/run/docker.sock -w ' %{http_code}' \
        "http://localhost/distribution/$image/json" 2>&1 | tr '\n' ' '
  )
  answer=${answer% }
  printf '%s %s %s\n' "$image" "${answer##* }" "${answer% *}"
done
