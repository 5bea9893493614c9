
set -eu
while [ $# -gt 0 ]; do docker tag "$1" "$2"; shift 2; done
