# Which packages do not fit together is said on standard output.
exec apt-get install -y -q -o DPkg::Lock::Timeout=300 \
  -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@" >&2
