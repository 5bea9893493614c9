
exec docker run --rm --log-driver none $2 -v /var/run/docker.sock:/var/run/docker.sock "$1" \
  backup --passphrase "$LAUNCHPAD_PASSPHRASE" </dev/null
