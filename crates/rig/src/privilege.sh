try_root() {
  command -v "$1" >/dev/null 2>&1 || return 1
  # A shell, as for every command later: some users may run `id` as root, and little else.
  said=$(echo 'id -u' | LC_ALL=C "$@" /bin/sh -s 2>&1)
  case "
$said
" in
    *"
0
"*) return 0 ;;
  esac
  refused="$refused$(printf '%s\n' "$said" | tail -n 3 | sed "s/^/$1> /")
"
  return 1
}
try_sudo() {
  if [ -z "${has_password:-}" ]; then
    try_root sudo -n --
    return
  fi
  ! command -v sudo >/dev/null 2>&1 || refused='sudo> not tried
'
  return 1
}
refused=
if [ "$(id -u)" = 0 ]; then as=root
elif try_sudo; then as=sudo
elif try_root doas -n; then as=doas
else as=none
fi
