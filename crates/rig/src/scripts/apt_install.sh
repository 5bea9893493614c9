
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# `dpkg --audit` does not look into the journal, and apt-get refuses while there is one.
if [ -n "$(dpkg --audit 2>/dev/null; ls /var/lib/dpkg/updates 2>/dev/null)" ]; then dpkg --configure -a >&2 || exit 1; fi
# Which packages do not fit together is said on standard output.
exec apt-get install -y -q -o DPkg::Lock::Timeout=300 \
  -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@" >&2
