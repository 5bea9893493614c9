# Downloads packages. The arguments are options of apt, and the names of the packages.
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# When apt takes its lock, it refuses to continue after an interrupted dpkg. The repair changes the host, so it is
# left to the upgrade.
[ -z "$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || set -- -o Debug::NoLocking=1 "$@"
exec apt-get install -y -q --download-only -o DPkg::Lock::Timeout=300 "$@" >&2
