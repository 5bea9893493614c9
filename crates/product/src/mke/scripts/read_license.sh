# Prints the license of the swarm: the config `com.docker.license-N` with the highest N.
number=$(docker config ls --format '{{.Name}}' | sed -n 's/^com\.docker\.license-\([0-9][0-9]*\)$/\1/p' | sort -n | tail -n 1)
[ -z "$number" ] || docker config inspect --format '{{json .Spec.Data}}' "com.docker.license-$number" | tr -d '"' | base64 -d
