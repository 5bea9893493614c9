
# needrestart would restart services that have nothing to do with these packages.
export DEBIAN_FRONTEND=noninteractive LC_ALL=C NEEDRESTART_SUSPEND=1
# Prints NAME=VERSION of the packages whose unpacking was interrupted.
half_unpacked() {
  dpkg-query -W -f '${Status} ${binary:Package}=${Version}\n' 2>/dev/null |
    sed -nE 's/^(install|hold) (reinstreq [^ ]*|ok half-installed) //p'
}
left=300 unconfigured='' torn=''
# `dpkg --audit` does not look into the journal, and apt-get refuses while there is one.
while [ -n "$(dpkg --audit 2>/dev/null; ls /var/lib/dpkg/updates 2>/dev/null)" ]; do
  if said=$(dpkg --configure -a --force-confdef --force-confold 2>&1); then
    torn=$(half_unpacked)
    break
  fi
  # A run that is still in progress looks like an interrupted one, and dpkg does not wait for its lock.
  # Since 1.22.7, dpkg names the program instead of "another process".
  case $left/$said in
    [1-9]*' locked by '*) ;;
    *' locked by '*) unconfigured=$said; break ;;
    *) unconfigured=$said torn=$(half_unpacked); break ;;
  esac
  left=$((left - 2))
  sleep 2
done
# dpkg cannot configure these, and apt-get takes them for installed. The same version is unpacked
# again, because a newer one was not planned.
if [ -n "$torn" ]; then
  # shellcheck disable=SC2086 # One word for each package.
  if apt-get -y -q --reinstall --no-remove -o DPkg::Lock::Timeout=300 \
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold install $torn >&2; then
    unconfigured=''
  else
    # Other packages do not matter, and neither does one that another version is about to replace.
    for package in $torn; do
      name=${package%%=*}
      case ${unconfigured:+" $package "}" $* " in
        *" $package "* | *" $name "*)
          echo "$name is half unpacked: run \`apt-get install --reinstall $name\` as root" >&2
          exit 1 ;;
      esac
    done
  fi
fi
if [ -n "$unconfigured" ]; then printf '%s\n' "$unconfigured" >&2; exit 1; fi
