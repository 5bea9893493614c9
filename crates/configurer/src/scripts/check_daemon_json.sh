# Lets the engine check its new settings, from standard input, beside the flags of its service. An engine
# before version 23 cannot, and has no objection.
LC_ALL=C
export LC_ALL
command -v dockerd >/dev/null || exit 0
set -f
line=$(systemctl cat docker.service 2>/dev/null | sed -n 's/^ExecStart=//p' | tail -n 1)
# Only systemd knows what variables and quotes stand for: without the flags, less is checked.
case $line in *[\$\"\'\\]*) line= ;; esac
set -- $line
[ $# -eq 0 ] || shift
# It opens the file by its name, which works with a pipe and not with the socket of an sshd.
said=$(cat | dockerd "$@" --validate --config-file /dev/stdin 2>&1) && exit 0
case $said in *"unknown flag: --validate"*) exit 0 ;; esac
printf '%s\n' "$said" | sed 's|/dev/stdin|/etc/docker/daemon.json|' >&2
exit 1
