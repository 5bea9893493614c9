#!/bin/sh
# The plainest shell lines for each work of the benchmark. usage: plain.sh FUNCTION [ARGUMENT...]
#
# They work on all hosts at once if that is safe. They check nothing, except that a restarted node and the services are
# back. The working directory has the SSH settings. MKE is empty for a plain swarm, and otherwise the installed version.
# shellcheck disable=SC2016 # hosts expand their own scripts
set -eu
: "${MANAGERS:?}" "${WORKERS:?}" "${MKE?}"
HOSTS="$MANAGERS $WORKERS"
APT='DEBIAN_FRONTEND=noninteractive apt-get -y -q'
ENGINE='docker-ee docker-ee-cli containerd.io'
UCP='docker run --rm -i --name ucp -v /var/run/docker.sock:/var/run/docker.sock'
ID='--id $(docker info --format "{{.Swarm.Cluster.ID}}")'

# usage: on HOST SCRIPT
on() { echo "{ $2; } </dev/null" | ssh -F ssh_config "$1" sudo sh -e; }

# usage: at_once HOSTS FUNCTION [ARGUMENT...]
at_once() {
    hosts=$1 function=$2 jobs=
    shift 2
    for host in $hosts; do
        "$function" "$host" "$@" &
        jobs="$jobs $!"
    done
    for job in $jobs; do wait "$job"; done
}

everywhere() { at_once "$HOSTS" on "$1"; }

# usage: retry HOST SCRIPT
retry() { on "$1" "for _ in \$(seq 1500); do { $2; } && exit; sleep 0.2; done; exit 1"; }

# Prints a manager that stays up while this host is down.
other_than() { if [ "$1" = m1 ]; then echo m2; else echo m1; fi; }

# Until a restarted node reports again, the managers list its old tasks as running, so its engine is asked first.
await_services() {
    retry "$1" 'docker ps --quiet --filter name=^agent | grep -q .'
    retry "${2:-$(other_than "$1")}" 'docker service ls --format "{{.Name}} {{.Replicas}}" | grep -qx "pair 2/2"'
}

address_of() { ssh -F ssh_config -G "$1" | sed -n 's/^hostname //p'; }

# usage: join HOST ROLE MANAGER
join() { on "$1" "docker swarm join --token $(on "$3" "docker swarm join-token -q $2") $(address_of "$3"):2377"; }

pull_mke() {
    at_once "$1" on "$UCP mirantis/ucp:$2 images --list | xargs -n 1 -P 5 docker pull -q"
}

add_channel() {
    at_once "$1" on "curl -fsS https://repos.mirantis.com/ubuntu/gpg >/etc/apt/trusted.gpg.d/mirantis.asc
        echo deb https://repos.mirantis.com/ubuntu jammy $2 >/etc/apt/sources.list.d/mirantis.list
        $APT update"
}

install_engines() {
    if [ -z "$MKE" ]; then
        at_once "$1" on "$APT update && $APT install docker.io"
        return
    fi
    add_channel "$1" stable-20.10
    at_once "$1" on "$APT install $ENGINE && systemctl start docker"
    pull_mke "$1" "$MKE"
}

await_mke() { at_once "${1:-$MANAGERS}" retry 'curl -fsk https://localhost/_ping'; }

install() {
    install_engines "$HOSTS"
    on m1 "docker swarm init --advertise-addr $(address_of m1)"
    [ -z "$MKE" ] || on m1 "$UCP mirantis/ucp:$MKE install --admin-username admin --admin-password orcaorcaorca --force-minimums"
    for manager in ${MANAGERS#m1}; do join "$manager" manager m1; done
    at_once "$WORKERS" join worker m1
    [ -z "$MKE" ] || await_mke
}

log_in() { everywhere true; }

inspect() { everywhere 'docker info'; }

collect_logs() { everywhere 'docker info; docker ps --all; journalctl --unit docker --lines 2000' >logs; }

send() { scp -F ssh_config payload "$1:/tmp/payload"; }
upload() { at_once "$HOSTS" send; }

fetch() { scp -F ssh_config "$1:/usr/bin/docker" "download-$1"; }
download() { at_once "$HOSTS" fetch; }

refresh() { everywhere "$APT update"; }

update() {
    refresh
    for host in $HOSTS; do on "$host" "$APT upgrade"; done
}

run_command() { for host in $MANAGERS; do on "$host" true; done; }

# usage: reboot [SCRIPT]
reboot() {
    for host in $HOSTS; do
        # The restart of the leader causes an election, during which updates fail.
        retry "$(other_than "$host")" "docker node update --availability drain $host"
        boot=$(on "$host" "{ ${1:-true}; } >&2; cat /proc/sys/kernel/random/boot_id")
        # The reboot may end the connection before the command has returned.
        on "$host" reboot || true
        until on "$host" "! grep -q $boot /proc/sys/kernel/random/boot_id && docker info | grep -q 'Swarm: active'"; do sleep 0.2; done
        retry "$(other_than "$host")" "docker node update --availability active $host"
        await_services "$host"
    done
}

update_kernel() {
    refresh
    reboot "$APT upgrade"
}

configure() {
    for host in $HOSTS; do
        on "$host" "echo '{\"labels\": [\"sample=$SAMPLE\"]}' >/etc/docker/daemon.json && systemctl restart docker"
        await_services "$host"
    done
}

upgrade_engines() {
    add_channel "$HOSTS" stable-26.1
    everywhere "$APT install --download-only $ENGINE"
    for host in $HOSTS; do
        on "$host" "$APT install $ENGINE && systemctl start docker"
        await_services "$host"
    done
}

upgrade_mke() {
    pull_mke "$HOSTS" 3.8.9
    on m1 "$UCP mirantis/ucp:3.8.9 upgrade $ID --force-minimums --force-recent-backup"
    await_mke
}

# The engine is stopped, as its manual requires.
back_up() {
    [ -z "$MKE" ] || on m1 "$UCP --log-driver none mirantis/ucp:$MKE backup --no-passphrase" >mke.tar
    on m1 'systemctl stop docker && tar -C /var/lib/docker -cz swarm && systemctl start docker' >swarm.tar.gz
    await_services m1
}

# usage: force LOST...
force() {
    on m1 "docker swarm init --force-new-cluster --advertise-addr $(address_of m1)"
    for lost; do retry m1 "docker node rm --force $lost"; done
    await_services m1 m1
}

recover() {
    force m2 m3
    [ -z "$MKE" ] || await_mke m1
}

restore() {
    install_engines "$MANAGERS"
    on m1 'systemctl stop docker && rm -r /var/lib/docker/swarm'
    ssh -F ssh_config m1 sudo tar -C /var/lib/docker -xz <swarm.tar.gz
    on m1 'systemctl start docker'
    force m2 m3
    if [ -n "$MKE" ]; then
        on m1 "$UCP mirantis/ucp:$MKE uninstall-ucp $ID"
        ssh -F ssh_config m1 "sudo $UCP mirantis/ucp:$MKE restore --force-minimums" <mke.tar
    fi
    for manager in ${MANAGERS#m1}; do join "$manager" manager m1; done
    [ -z "$MKE" ] || await_mke
}

reset() {
    [ -z "$MKE" ] || on m1 "$UCP mirantis/ucp:$MKE uninstall-ucp $ID"
    everywhere 'docker swarm leave --force'
    [ -z "$MKE" ] || everywhere "$APT purge $ENGINE"
}

"$@"
