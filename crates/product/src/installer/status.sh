
docker inspect --type container "$1" --format '{{if .State.Running}}running{{else}}exited {{.State.ExitCode}}{{end}}' 2>/dev/null || {
  docker version --format '{{.Server.Version}}' >/dev/null && echo absent
}
