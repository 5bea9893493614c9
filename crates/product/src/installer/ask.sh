
image=$1
shift
docker image inspect "$image" >/dev/null 2>&1 || exit 44
exec docker run --rm --interactive "$@"
