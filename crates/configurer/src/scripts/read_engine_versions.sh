# Prints the version that is installed, and below it the one that runs.
dockerd --version | sed -n 's/^Docker version \([^,]*\),.*/\1/p'
timeout 10 docker version --format '{{.Server.Version}}' 2>/dev/null
exit 0
