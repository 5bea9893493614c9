
command -v socat >/dev/null || exit 127
echo bridge
exec socat - "TCP:$1:$2"
