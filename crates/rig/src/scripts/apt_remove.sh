command=$1
shift
for name in "$@"; do
  shift
  status=$(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null)
  case $command/$status in
    */|*/not-installed|remove/config-files) ;;
    *) set -- "$@" "$name" ;;
  esac
done
# The packages of a removal that has not finished.
pending=/var/lib/apt/launchpad-removal
[ $# -gt 0 ] || [ -e $pending ] || exit 0
# What came with these packages, recommended ones included, and is unneeded without them goes along, as
# with dnf and zypper. What was unneeded before stays, unless an interrupted removal has orphaned it.
removed_by() { apt-get -s "$@" 2>/dev/null | sed -n 's/^Remv \([^ ]*\) .*/\1/p'; }
unneeded=$(removed_by autoremove)
for name in $unneeded; do
  if grep -qxF "$name" $pending 2>/dev/null; then set -- "$@" "$name"; fi
done
[ $# -gt 0 ] || exec rm -f $pending
for name in $(removed_by remove --auto-remove "$@"); do
  case " $(echo $unneeded) $* " in
    *" $name "*) ;;
    *) set -- "$@" "$name" ;;
  esac
done
# A full disk must not prevent the removal.
printf '%s\n' "$@" 2>/dev/null >>$pending
apt-get "$command" -y -q -o DPkg::Lock::Timeout=300 "$@" >&2 || exit
rm -f $pending
