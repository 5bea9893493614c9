# Shows whether the updates of a host are in effect. `status` and `patch` both run this.
reasons=/var/lib/launchpad/reboot-reasons
patched=/var/lib/launchpad/patched
# A reboot empties this directory.
volatile=/run/launchpad-patch

# Sets `maps` to the memory maps of the processes outside containers.
find_maps() {
  # The processes of this login end with the run. The one below init may be the SSH server.
  own='' pid=$$
  while [ -r "/proc/$pid/status" ]; do
    while read -r key parent; do [ "$key" != PPid: ] || break; done <"/proc/$pid/status"
    [ "$parent" -gt 1 ] || break
    own="$own /proc/$pid " pid=$parent
  done
  maps=/dev/null
  for process in /proc/[0-9]*; do
    case $own in *" $process "*) continue ;; esac
    # A container may share all other namespaces with its host, and a daemon may have changed its root.
    # shellcheck disable=SC3013 # dash, bash and BusyBox have `-ef`.
    if [ "$process/root" -ef / ] || [ "$process/ns/mnt" -ef /proc/1/ns/mnt ]; then
      maps="$maps $process/maps"
    fi
  done
}

# Programs such as Java delete libraries that they have unpacked, but not in these directories.
replaced_libraries() {
  find_maps
  # shellcheck disable=SC2086 # One word for each file.
  grep -HsE ' r.xp .* (/usr)?/lib[^ ]*[.]so[^ ]* [(]deleted[)]$' $maps | awk '
    { sub(/maps:.*/, "comm", $1); sub(/.*\//, "", $6); sub(/(;|[.]dpkg-).*/, "", $6) }
    !seen[$6]++ { print "replaced", $6 }
    !seen[$1]++ { print "replaced-in", $1 }' | while read -r key value; do
    [ "$key" = replaced ] || read -r value 2>/dev/null <"$value" || continue
    printf '%s %s\n' "$key" "$value"
  done | sort -u
}

other_updaters() {
  [ ! -e /run/systemd/shutdown/scheduled ] || echo shutdown-scheduled
  # Most hosts mention the setting only in a comment, and need no `apt-config`.
  if [ -x /usr/bin/unattended-upgrade ] &&
    [ "$(readlink /etc/systemd/system/apt-daily-upgrade.timer)" != /dev/null ] &&
    grep -qsE '^[^/#]*Automatic-Reboot ' /etc/apt/apt.conf /etc/apt/apt.conf.d/*; then
    case $(apt-config shell on APT::Periodic::Unattended-Upgrade \
      reboots Unattended-Upgrade::Automatic-Reboot/b) in
      "on='0'"*) ;;
      on=*"reboots='true'") echo rebooted-by unattended-upgrades ;;
    esac
  fi
  for timer in /etc/systemd/system/timers.target.wants/dnf-automatic*; do
    if [ -h "$timer" ] && grep -qsE '^reboot *= *when-' /etc/dnf/automatic.conf; then
      echo rebooted-by dnf-automatic
      break
    fi
  done
}

# Prints `KEY VALUE` for each sign. $1 is the time limit for `needs-restarting`, in seconds.
signs() {
  read -r boot </proc/sys/kernel/random/boot_id
  echo "boot $boot"
  [ ! -e $volatile/reboot ] || echo marked
  for flag in /run/reboot-required /run/reboot-needed; do
    [ ! -e $flag ] || echo "request $flag"
  done
  if command -v needs-restarting >/dev/null && [ ! -e /etc/zypp ]; then
    # Its exit status for a reboot is also that for an error.
    case $(timeout "$1" needs-restarting -r 2>/dev/null </dev/null) in
      *'Reboot is required'*) echo 'request needs-restarting' ;;
    esac
  fi
  echo "running-kernel $(uname -r)"
  for image in /boot/vmlinuz-* /boot/vmlinux-* /boot/Image-*; do
    [ ! -f "$image" ] || echo "kernel ${image#*-}"
  done
  replaced_libraries
  other_updaters
  [ ! -e $reasons ] || sed 's/^/before-reboot /' $reasons
  [ ! -e $patched ] || sed 's/^/patched /' $patched
}
