
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
# `dpkg --audit` does not look into the journal, and apt-get refuses while there is one.
left=300
while [ -n "$(dpkg --audit 2>/dev/null; ls /var/lib/dpkg/updates 2>/dev/null)" ]; do
  said=$(dpkg --configure -a 2>&1) && break
  # A run that is still in progress looks like an interrupted one, and dpkg does not wait for its lock.
  case $left/$said in
    [1-9]*'locked by another process'*) ;;
    *) printf '%s\n' "$said" >&2; exit 1 ;;
  esac
  left=$((left - 2))
  sleep 2
done
