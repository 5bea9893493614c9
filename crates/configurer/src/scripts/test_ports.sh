# Listens on ports of this host, and dials those of others, as its input says. All of it ends with the input.
#
# $1 who this host is, in datagrams
#
# Input: lines of these forms. `wait` waits for what is dialled, and prints `dialled`.
#   tcp <port>…    udp <port>…    dial <address> <port>/<protocol>…    wait
#
# A port listens without a program of its own: systemd takes connections, and `cat` prints datagrams.
LC_ALL=C SYSTEMD_LOG_LEVEL=info SYSTEMD_LOG_TARGET=console
export LC_ALL SYSTEMD_LOG_LEVEL SYSTEMD_LOG_TARGET
name=$1
listeners='' dials='' count=0

# Only bash connects without a further program. What it cannot reach it says itself; what is dropped is never
# said. Datagrams may get lost, so there are three.
dial='
name=$1 address=$2
shift 2
echo "dialling $address"
for port; do
  case $port in
    */tcp) : >"/dev/tcp/$address/${port%/*}" && echo "open $address ${port%/*}" & ;;
    */udp) for turn in 1 2 3; do echo "came ${port%/*} $name" >"/dev/udp/$address/${port%/*}"; done ;;
  esac
done
wait'

# Also where nobody hears any more: what is printed then ends the shell.
stop() { [ -z "$listeners" ] || kill $listeners 2>/dev/null; }
trap stop EXIT
trap 'exit 1' HUP INT TERM PIPE

listen() {
  systemd-socket-activate "$@" </dev/null 2>&1 &
  listeners="$listeners $!"
}

while read -r what words; do
  set -f
  set -- $words
  set +f
  case $what in
    tcp | udp) command -v systemd-socket-activate >/dev/null || { echo 'cannot listen'; continue; } ;;
  esac
  case $what in
    tcp)
      for port; do
        shift
        set -- "$@" -l "$port"
      done
      listen "$@" sleep 600
      ;;
    udp) for port; do listen -d --inetd -l "$port" /bin/sh -c 'exec cat >&2'; done ;;
    dial)
      # Within 4 s Linux has tried three times to connect.
      timeout -k 1 4 bash -c "$dial" bash "$name" "$@" </dev/null 2>&1 &
      dials="$dials $!" count=$((count + 1))
      [ $((count % 64)) != 0 ] || { wait $dials; dials=''; }
      ;;
    wait)
      [ -z "$dials" ] || wait $dials
      dials=''
      echo dialled
      ;;
  esac
done
stop
wait
