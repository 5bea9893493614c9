# from: label-nodes: label nodes of the swarm
# user: root
node=$(docker info --format '{{.Swarm.NodeID}}')
update() {
  curl -sS --unix-socket /var/run/docker.sock -H 'Content-Type: application/json' -w ' %{http_code}\n' \
    --data-binary "$2" "http://localhost/nodes/$node/update?version=$1" | sed "s/$node/NODE/g"
}
version=$(docker node inspect "$node" --format '{{.Version.Index}}')
update 1 '{"Labels":{"a":"b"},"Role":"manager","Availability":"active"}'
update "$version" '{"Labels":{"a":"b"},"Role":"king","Availability":"active"}'
update "$version" '{"Labels":{"a":"b"},"Role":"manager","Availability":"gone"}'
update x '{"Labels":{"a":"b"},"Role":"manager","Availability":"active"}'
update "$version" '{"Labels":{"a":"b"},"Role":"manager","Availability":"active"}'
docker node inspect "$node" --format '{{json .Spec}}'
version=$(docker node inspect "$node" --format '{{.Version.Index}}')
update "$version" '{"Labels":{"com.mirantis.launchpad.managed":"true"},"Role":"manager","Availability":"active"}'
docker node inspect "$node" --format '{{json .Spec}}'
