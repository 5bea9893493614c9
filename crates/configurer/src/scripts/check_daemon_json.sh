# Lets the engine check its new settings, from standard input, beside the flags of its service, which are the
# arguments. An engine before version 23 only parses the flags.
LC_ALL=C
export LC_ALL
command -v dockerd >/dev/null || exit 0
# It opens the file by its name, which works with a pipe and not with the socket of an sshd.
# `--validate` comes first, because a last flag without its value would swallow it, and start an engine.
said=$(cat | dockerd --validate --config-file /dev/stdin "$@" 2>&1) && exit 0
case $said in *"unknown flag: --validate"*) said=$(dockerd --version "$@" 2>&1) && exit 0 ;; esac
printf '%s\n' "$said" | sed 's|/dev/stdin|/etc/docker/daemon.json|' >&2
exit 1
