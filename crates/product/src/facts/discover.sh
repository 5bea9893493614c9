# Prints every fact of a host as data; changes nothing on it.
#
# $1 mark of this run, first on every header line
# $2 `detect`, `override` (sudooverride: take sudo without trying it), `elevated` (sudo has started this script), or
#    `no-sudo` (sudo would count another failed login)
# $3 port of the MKE controller; empty for `kind: swarm`
# $4 where the engine keeps its data; /var/lib/docker unless told
# $5 names of the containers of installers; what they install has names that begin with them
# $6 port of a replica of MSR
# $7 only for `status`: seconds to wait for the engine, instead of 20; also prints the internal certificates,
#    IP forwarding, whether updates are in effect, and the space for logs and updates.
#    Or `table`, for `describe hosts`: prints only the name, system, addresses, engine and swarm of the host
# $8 paths of `files`, one on each line
#
# A header line is `<mark> <part> <exit status>`; the lines of its output follow. A part that does
# not end within its limit has status 124 or 137.
mark=$1
mode=$2
port=$3
case $4 in /*) data=$4 ;; *) data=/var/lib/docker ;; esac
installers=$5
replica_port=$6
brief=$7
paths=$8

# Prints the facts. $1 how it becomes root, $2.. the command that does. Root runs what comes on standard input:
# arguments of sudo go to the log of the host, and a second round through it would cost as much again.
ask_as() {
  as=$1
  shift
  "$@" /bin/sh -s "$mark" "$port" "$data" "$as" "$refused" "$installers" "$replica_port" "$brief" "$paths" <<'BODY'
mark=$1
port=$2
data=$3
as=$4
installers=$6
replica_port=$7
paths=$9
case $8 in table) all='' brief='' ;; *) all=yes brief=$8 ;; esac
patience=${brief:-20}
case $(id -u),$as in
  0,none) as=root ;;
  0,* | *,none) ;;
  *) exit 1 ;;
esac
printf '%s privilege 0\n%s\n%s' "$mark" "$as" "$5"
LC_ALL=C
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:$PATH
export LC_ALL PATH
nl='
'
# Only `status` gets the real function, in place of this line.
signs() { :; }
# Prints a part: $1 its name, $2 its status; its output is in `text`.
say() {
  printf '%s %s %s\n' "$mark" "$1" "$2"
  [ -z "$text" ] || printf '%s\n' "$text"
}
# Runs a command that may hang for $2 seconds at most.
slow() {
  name=$1 limit=$2
  shift 2
  text=$(timeout -k 2 "$limit" "$@" 2>&1 </dev/null)
  say "$name" $?
}
# Runs a command that only asks the kernel, or reads a small file.
quick() {
  name=$1
  shift
  text=$("$@" 2>&1 </dev/null)
  say "$name" $?
}
# Reads the first line of a file without a process.
line() {
  text=
  read -r text 2>/dev/null <"$2"
  say "$1" $?
}
# Prints a file; with $3, when it was changed stands before it.
file() {
  if [ ! -e "$2" ]; then
    text=absent
    say "$1" 3
  elif [ -n "$3" ]; then
    text=$(stat -c %.9Y "$2" && cat "$2")
    say "$1" $?
  else
    quick "$1" cat "$2"
  fi
}
text=$(date +%s.%N)
read -r uptime </proc/uptime
text=$text$nl$uptime
say clock 0
line boot-id /proc/sys/kernel/random/boot_id
line hostname /proc/sys/kernel/hostname
if [ -n "$all" ]; then
  slow fqdn 5 hostname -f
  quick kernel uname -srm
fi
if [ -e /etc/os-release ]; then quick os-release cat /etc/os-release; else quick os-release cat /usr/lib/os-release; fi
if [ -n "$all" ]; then
  text=$(grep -c ^processor /proc/cpuinfo)
  read -r memory </proc/meminfo
  text=$text$nl$memory
  say machine 0
  # Where the engine and launchpad write, or the nearest directory above it: its data first. To root, a
  # directory is closed only where its file system is mounted read-only.
  while [ ! -d "$data" ]; do
    data=${data%/*}
    [ -n "$data" ] || data=/
  done
  set -- "$data"
  for place in /var/lib /etc /tmp /; do [ ! -d $place ] || set -- "$@" $place; done
  # The directory of containerd, which may store the images, follows `/`.
  place=
  [ ! -r /etc/containerd/config.toml ] ||
    place=$(sed -n "/^ *\[/q; s|^ *root *= *[\"']\(/[^\"']*\).*|\1|p" /etc/containerd/config.toml)
  [ -n "$place" ] || place=/var/lib/containerd
  [ ! -d "$place" ] || set -- "$@" "$place"
  text=
  for place; do
    if [ -w "$place" ]; then access=rw; else access=ro; fi
    text=$text${text:+$nl}"$access $place"
  done
  say places 0
  slow disks 5 df -k --output=source,size,used,avail,pcent,itotal,iavail,target "$@"
  text=
  case $nl$(tr '\0' '\n' 2>/dev/null </proc/1/environ)$nl in *"${nl}container=docker$nl"*) text=container=docker ;; esac
  say container 0
  if command -v getenforce >/dev/null; then quick selinux getenforce; else text=absent; say selinux 0; fi
fi
systemd=
if [ -d /run/systemd/system ]; then text=systemd systemd=yes; elif command -v rc-service >/dev/null; then text=openrc; else text=unknown; fi
say init 0
text=$(ip -o -batch - <<'END'
addr show scope global
route list scope global
route list default
END
) ||
  text=$(ip -o addr show scope global; ip -o route list scope global; ip -o route list default)
say network 0
if [ -n "$all" ]; then
  # The interfaces that have an address, and a smaller MTU than overlay networks assume.
  addresses=$text text=
  for place in /sys/class/net/*; do
    case $addresses in *": ${place##*/} "*) ;; *) continue ;; esac
    read -r size 2>/dev/null <"$place/mtu" || continue
    [ "$size" -ge 1500 ] || text=$text${text:+$nl}"${place##*/} $size"
  done
  [ -z "$text" ] || say small-mtus 0
  # Without `state` it looks at more than it prints.
  quick ports ss -Htln state listening
  slow localhost 5 getent hosts localhost
  # What keeps packets out, or takes the interfaces of pods for its own. Told only where it runs.
  text= runs=
  if [ -n "$systemd" ] && { command -v firewall-cmd || [ -d /etc/NetworkManager ]; } >/dev/null; then
    runs=$(systemctl is-active firewalld.service NetworkManager.service)
  fi
  case $runs in active*) text=firewalld ;; esac
  if [ -e /etc/ufw/ufw.conf ] && grep -q '^ENABLED=yes' /etc/ufw/ufw.conf; then text=ufw; fi
  case $runs in
    *"${nl}active")
      grep -qs '^unmanaged-devices.*cali' /etc/NetworkManager/NetworkManager.conf \
        /etc/NetworkManager/conf.d/*.conf /usr/lib/NetworkManager/conf.d/*.conf ||
        text=$text${text:+$nl}NetworkManager
      ;;
  esac
  [ -z "$text" ] || say network-services 0
  packages='docker* containerd* runc* podman* buildah* moby* curl* socat* iputils* apt-utils* iptables* gzip* openssh* gnupg* gpg* ca-certificates*'
  set -f
  # Where dpkg itself is a package of rpm, its database is empty.
  if ! command -v dpkg-query >/dev/null || [ ! -s /var/lib/dpkg/status ]; then
    slow packages 10 rpm -qa --qf '%{NAME} %{EPOCHNUM}:%{VERSION}-%{RELEASE} installed\n' $packages
    # The settings of dnf, yum and zypper that prevent changes of packages.
    text=$(
      grep -Hs '^[^# ]' /etc/dnf/plugins/versionlock.list /etc/yum/pluginconf.d/versionlock.list
      grep -HsE '^exclude(pkgs)? *=' /etc/dnf/dnf.conf /etc/yum.repos.d/docker-ee.repo
      grep -HsE '^((solvable_name|type|repo|version):|$)' /etc/zypp/locks
    )
    [ -z "$text" ] || say package-locks 0
  else
    # It complains of each pattern that fits nothing, with status 1; 2 is a database that it cannot read.
    text=$(timeout -k 2 10 dpkg-query -W -f '${Package} ${Version} ${db:Status-Status} ${db:Status-Want}\n' $packages 2>/dev/null </dev/null)
    status=$?
    # Of the selection states, only `hold` matters.
    text=$(printf '%s' "$text" | sed -E 's/ (install|deinstall|purge|unknown)$//')
    if [ $status = 2 ]; then text=$(dpkg-query -W dpkg 2>&1 </dev/null); elif [ $status = 1 ]; then status=0; fi
    say packages $status
  fi
  set +f
  file daemon-json /etc/docker/daemon.json when
  file environment /etc/environment
  quick drop-ins stat -c %.9Y /etc/systemd/system/docker.service.d
  text=
  for directory in /var/lib/docker /var/lib/containerd; do [ ! -d $directory ] || text=$text${text:+$nl}$directory; done
  say engine-data 0
  text=
  for task in /run/containerd/io.containerd.runtime.v2.task/*/*; do
    [ -e "$task" ] || continue
    namespace=${task%/*}
    # The directory of a task of MKE may outlive its process.
    case $namespace in */com.docker.ucp) kill -0 "$(cat "$task/init.pid")" || continue ;; esac 2>/dev/null
    text=$text${text:+$nl}${namespace##*/}
  done
  say containerd 0
  # The services of MKE 4 that are active or enabled.
  text=
  for unit in k0scontroller k0sworker; do
    if [ -z "$systemd" ]; then
      [ ! -h /run/openrc/started/$unit ] && [ ! -h /etc/runlevels/default/$unit ] || text=$unit
    elif [ -d /run/k0s ] || [ -e /etc/systemd/system/$unit.service ] || [ -e /usr/lib/systemd/system/$unit.service ]; then
      case $(timeout -k 2 5 systemctl show $unit.service -p ActiveState -p UnitFileState </dev/null) in
        *=activ* | *=reloading* | *=enabled*) text=$unit ;;
      esac
    fi
  done
  [ -z "$text" ] || say k0s 0
  if [ -n "$brief" ]; then
    text=$(signs "$patience" 2>/dev/null)
    say update-signs 0
    # Where logs and updates go.
    set --
    text=
    for place in /var/log /var/cache /boot; do
      [ -d $place ] || continue
      set -- "$@" $place
      text=$text${text:+$nl}"rw $place"
    done
    say system-places 0
    [ $# = 0 ] || slow system-disks 5 df -k --output=source,size,used,avail,pcent,itotal,iavail,target "$@"
  fi
fi
text=$(command -v dockerd)
say dockerd $?
if [ -n "$all" ]; then
  # Engines whose programs are not in the path of root.
  text=
  if [ -e /snap/docker/current ] || [ -e /etc/systemd/system/snap.docker.dockerd.service ]; then
    text=snap
  elif [ -S /var/run/docker.sock ] && ! command -v docker >/dev/null; then
    curl -fs -m 5 --noproxy '*' --unix-socket /var/run/docker.sock http://localhost/info >/dev/null 2>&1 </dev/null && text=socket
  fi
  [ -z "$text" ] || say other-engine 0
  if [ -z "$port" ]; then
    text=
    for socket in /run/user/*/docker.sock; do [ ! -S "$socket" ] || text=$socket; done
    [ -z "$text" ] || say rootless-engine 0
    # A stopped engine does not list its containers.
    text=$data/volumes/ucp-controller-server-certs
    [ ! -d "$text" ] || say controller-volume 0
    [ -z "$brief" ] || ! command -v dockerd >/dev/null || slow installed-engine 5 dockerd --version
  fi
  file proxy-drop-in /etc/systemd/system/docker.service.d/http-proxy.conf when
  text=absent status=3
  for list in /etc/apt/sources.list.d/mirantis.sources /etc/yum.repos.d/docker-ee.repo /etc/zypp/repos.d/mirantis.repo; do
    if [ -e $list ]; then
      text=$list$nl$(cat $list) status=0
      break
    fi
  done
  say repository $status
  file owned /var/lib/launchpad/owned.json
  # Of files that hold nothing but a secret only the hashes are read. The record names licenses below
  # directories where the engine had its data.
  set -- /etc/kubernetes/azure.json /etc/kubernetes/openstack.conf "$data/docker.lic"
  while :; do
    case $text in *'/docker.lic"'*) ;; *) break ;; esac
    recorded=${text%%'/docker.lic"'*}
    set -- "$@" "${recorded##*'"'}/docker.lic"
    text=${text#*'/docker.lic"'}
  done
  text=
  for secret; do [ ! -f "$secret" ] || text=$text${text:+$nl}$(sha256sum "$secret"); done
  [ -z "$text" ] || say secret-files 0
  if [ -e /run/launchpad/lock/record ]; then
    text=$(expr "$(date +%s)" - "$(stat -c %Y /run/launchpad/lock/record)"; cat /run/launchpad/lock/record)
    say lock 0
  else
    text=absent
    say lock 3
  fi
  file last-run /run/launchpad/last-run
  text=
  for left in /run/launchpad/docker-config-*; do [ ! -e "$left" ] || text=$text${text:+$nl}$left; done
  say leftovers 0
  text=
  for left in /var/tmp/launchpad-packages-* /var/cache/launchpad-packages-*; do [ ! -e "$left" ] || text=$text${text:+$nl}$left; done
  [ -z "$text" ] || say downloads 0
fi
# Prints what is at a path: `file:SHA-256:MODE:UID:GID:USER:GROUP:INODE`, `absent:MISSING DIRECTORIES`, or one word.
state() {
  if [ -h "$1" ]; then echo link
  elif [ -d "$1" ]; then echo directory
  elif [ -f "$1" ]; then
    sum=$(timeout -k 2 20 sha256sum <"$1") && echo "file:${sum%% *}:$(stat -c %a:%u:%g:%U:%G:%i -- "$1")" || echo unreadable
  elif [ -e "$1" ]; then echo special
  else
    missing=0 above=${1%/*}
    while [ -n "$above" ] && [ ! -d "$above" ]; do
      if [ -e "$above" ] || [ -h "$above" ]; then echo blocked; return; fi
      missing=$((missing + 1)) above=${above%/*}
    done
    echo "absent:$missing"
  fi
}
if [ -n "$paths" ]; then
  text=$(printf '%s\n' "$paths" | while IFS= read -r path; do
    case $path in /*) printf '%s\t%s\n' "$(state "$path" 2>/dev/null)" "$path" ;; esac
  done)
  say paths 0
fi
if [ -z "$all" ] && command -v dockerd >/dev/null; then
  : # The table needs the unit only to tell whether an engine is installed.
elif [ -n "$systemd" ]; then
  slow engine-unit 5 systemctl show docker.service -p LoadState -p ActiveState -p UnitFileState -p NeedDaemonReload -p ExecMainStartTimestampMonotonic
else
  text= status=3 pid=/run/docker.pid
  if [ -d /run/openrc ] && read -r number <$pid && kill -0 "$number"; then
    text=$(stat -c StartedAt=%.9Y $pid) status=0
  fi 2>/dev/null
  say engine-unit $status
fi
if ! command -v docker >/dev/null; then
  text=
  say engine 127
  printf '%s end 0\n' "$mark"
  exit 0
fi
# The engine is asked over its socket, all at once: each start of the docker command costs more than
# all answers together. Behind each answer stand its status and its address.
engine=http://localhost
names= filters=
for name in $installers; do
  names=$names${names:+,}%22%5E/$name%22
  filters="$filters --filter name=^/$name"
done
if command -v curl >/dev/null; then
  ask() {
    timeout -k 2 "$patience" curl -s --noproxy '*' --unix-socket /var/run/docker.sock -w '\n%{http_code} %{url_effective}\n' "$@" 2>&1 </dev/null
  }
  text=$(ask "$engine/info" "$engine/containers/json?all=1&filters=%7B%22name%22:%5B$names%5D%7D" \
    "$engine/containers/json?all=1&limit=1&filters=%7B%22name%22:%5B%22%5E/k8s_%22%5D%7D" "$engine/containers/ucp-proxy/json")
else
  # The same answers, as far as they are needed.
  text=$(
    timeout -k 2 "$patience" docker info --format '{{json .}}' 2>&1 && echo "200 $engine/info" || exit
    containers=$(timeout -k 2 "$patience" docker ps -aq $filters --filter name=^/k8s_) || exit
    [ -z "$containers" ] || docker inspect --type container --format '{"Id":{{json .Id}},"Names":[{{json .Name}}],"Image":{{json .Config.Image}},"State":{{json .State.Status}},"Status":"Exited ({{.State.ExitCode}})","Labels":{{json .Config.Labels}}}' $containers || exit
    echo "200 $engine/containers/json"
  )
fi
say engine $?
case $text in *'"DockerRootDir":"'*) ;; *) printf '%s end 0\n' "$mark"; exit 0 ;; esac
# Keeps only what is read below: `${text#*pattern}` takes quadratic time, 0.1 s for these answers in dash.
text=$(printf '%s\n' "$text" |
  grep -oE '"DockerRootDir":"[^"]*"|"ControlAvailable":[a-z]*|"LocalNodeState":"inactive"|"Id":"|"/dtr-nginx-|"PrivatePort":443,"PublicPort":[0-9]*')
case $text in
  *'"/dtr-nginx-'*)
    replica=yes
    # The port that the replica was installed with may not be the one of the configuration.
    nginx=${text#*'"/dtr-nginx-'}
    nginx=${nginx%%'"Id":"'*}
    case $nginx in
      *'"PrivatePort":443,"PublicPort":'*)
        replica_port=${nginx#*'"PrivatePort":443,"PublicPort":'}
        replica_port=${replica_port%%[!0-9]*}
        ;;
    esac
    ;;
  *) replica= ;;
esac
manages=${text#*'"ControlAvailable":'}
root=${text#*'"DockerRootDir":"'}
root=${root%%'"'*}
# An engine that has failed to restart its manager reports no swarm, but still has the files.
case $text in
  *'"LocalNodeState":"inactive"'*)
    text=yes
    [ ! -d "$root/swarm/raft" ] || say unloaded-swarm 0
    ;;
esac
if [ -z "$port" ] && [ -f "$root/swarm/launchpad-restore.json" ]; then
  text=yes
  say restoring-swarm 0
fi
if [ -n "$all" ]; then
  if [ "$root" != "$data" ] && [ -f "$root/docker.lic" ]; then
    text=$(sha256sum "$root/docker.lic")
    say license $?
  fi
  if [ -n "$brief" ]; then
    file swarm-certificate "$root/swarm/certificates/swarm-node.crt"
    file swarm-authority "$root/swarm/certificates/swarm-root-ca.crt"
    for name in etcd client; do
      authority=$root/volumes/ucp-$name-root-ca/_data/cert.pem
      [ ! -e "$authority" ] || file $name-authority "$authority"
    done
    line forwarding /proc/sys/net/ipv4/ip_forward
  fi
  certificates=$root/volumes/ucp-controller-server-certs/_data
  if cd "$certificates" 2>/dev/null; then
    text=$(sha256sum ca.pem cert.pem key.pem 2>/dev/null)
    say certificates 0
  fi
  if [ -n "$replica" ] && command -v curl >/dev/null; then
    slow replica-ping 8 curl -ksS --noproxy '*' -m 5 -o /dev/null -w '%{http_code}\n' "https://127.0.0.1:$replica_port/_ping"
  fi
fi
case $manages in
  true*)
    if command -v curl >/dev/null; then
      # Without what makes each node long: its plugins and the root certificate.
      text=$(ask "$engine/nodes" "$engine/services?filters=%7B%22name%22:%5B%22ucp%22%5D%7D" |
        sed 's/,"Plugins":\[[^]]*\]//g; s/,"TLSInfo":{[^}]*}//g')
      say swarm $?
      [ -z "$all" ] || [ -z "$port" ] ||
        slow ping 8 curl -ksS --noproxy '*' -m 5 -o /dev/null -w '%{http_code}\n' "https://127.0.0.1:$port/_ping"
    else
      text=$(
        nodes=$(timeout -k 2 "$patience" docker node ls -q) || exit
        docker node inspect --format '{{json .}}' $nodes || exit
        echo "200 $engine/nodes"
        timeout -k 2 "$patience" docker service ls --filter name=ucp --format '{"Spec":{"Name":{{json .Name}}}}' || exit
        echo "200 $engine/services"
      )
      say swarm $?
    fi
    ;;
esac
printf '%s end 0\n' "$mark"
BODY
}
# What a program says that refuses is kept for the answer.
try() {
  command -v "$1" >/dev/null 2>&1 || return 1
  said=$(export LC_ALL=C; ask_as "$1" "$@" 2>&1 >&3) && return 0
  refused="$refused$(printf '%s\n' "$said" | tail -n 3 | sed "s/^/$1> /")
"
  return 1
}
refused=
if [ "$mode" = elevated ]; then login=$SUDO_USER; else login=$(id -un); fi
printf '%s login 0\n%s\n' "$mark" "$login"
if [ "$login" = root ]; then ask_as none
elif [ "$mode" = elevated ]; then ask_as sudo
elif [ "$mode" = override ]; then ask_as sudo sudo -n --
else
  exec 3>&1
  { [ "$mode" != no-sudo ] && try sudo -n --; } || try doas -n || ask_as none
fi
