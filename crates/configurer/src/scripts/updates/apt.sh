# The functions of common.sh for apt.
# shellcheck disable=SC2086,SC2154 # common.sh sets the variables; `$places` has several words.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1
export APT_LISTCHANGES_FRONTEND=none
places="$places -o Dir::Etc::preferences=$dir/preferences"

unsupported() { :; }

refresh() {
  said=$(apt-get update -q $places 2>&1)
  status=$?
  [ "$1" = yes ] || return 0
  # apt only warns about a repository that it cannot reach or verify.
  if [ $status != 0 ] ||
    printf '%s\n' "$said" | grep -Eq '^W: (Failed to fetch|Some index files|Skipping acquire)'; then
    printf '%s\n' "$said" | awk '/^Err:/ { more = 2 } /^[EW]: / || more-- > 0' >&2
    return 1
  fi
  if ! apt-get indextargets $places | grep -q '^Identifier: Packages'; then
    echo 'no repository is enabled' >&2
    return 1
  fi
}

# Prints the packages whose status matches $1. Like apt, it names only foreign architectures.
with_status() {
  # shellcheck disable=SC2016 # The fields are those of dpkg-query.
  all=$(dpkg-query -W -f '${Package} ${Architecture} ${Version} ${db:Status-Status}\n') || return
  printf '%s\n' "$all" | awk -v own="$(dpkg --print-architecture)" -v status="^($1)\$" \
    '$4 ~ status { print $1 ($2 == own || $2 == "all" ? "" : ":" $2), $3 }'
}

installed() { with_status 'installed|unpacked|half-.*|triggers-.*'; }

unfinished() { with_status 'unpacked|half-.*|triggers-.*'; }

newer() {
  for name; do
    old=$(installed | awk -v name="$name" '$1 == name { print $2 }')
    offered=$(apt-cache madison $places "$name") || return
    for version in $(printf '%s\n' "$offered" | cut -d '|' -f 2); do
      if dpkg --compare-versions "$version" gt "$old"; then echo "$name $version"; fi
    done
  done
}

# The first entry for a version decides, so the host's own entries follow.
hold() {
  awk '{ printf "Package: %s\nPin: version %s\nPin-Priority: -1\n\n", $1, $2 }' >"$dir/preferences"
  [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences >>"$dir/preferences"
}

# A plain `upgrade` would keep new kernels back. Neither form changes which packages count as
# installed automatically.
upgrade() {
  options=$1
  shift
  removals=--no-remove
  if [ $# = 0 ]; then
    set -- upgrade --with-new-pkgs
    # This removes no other package. apt keeps the running kernel, the newest one, and those that
    # were installed by name.
    removals='-o APT::Get::AutomaticRemove::Kernels=true'
  else
    set -- install --only-upgrade "$@"
  fi
  # An interrupted run can leave dependencies unmet, which apt might solve by removing packages.
  [ -z "$(unfinished)" ] || removals='--no-remove --fix-broken'
  apt-get -y -q $removals -o APT::Get::AutomaticRemove=false $places $options "$@"
}

# Without its lock, apt ignores an interrupted dpkg.
simulation='-s -o Debug::NoLocking=1 -o APT::Get::Show-Versions=false'

resolve() {
  upgrade "$simulation" "$@" || return
  apt-mark showhold | sed 's/^/Hold /'
}

unhindered() {
  ! grep -q ' 0 not upgraded' "$dir/resolved" || return 0
  upgrade "$simulation --ignore-hold --allow-change-held-packages
    -o APT::Get::Always-Include-Phased-Updates=true -o Dir::Etc::preferences=/etc/apt/preferences"
}

# The lines are like `libc6:amd64, libc6:i386: PATH`.
owners() {
  dpkg-query -S "$@" 2>/dev/null | grep -v '^diversion \|^local diversion ' | sed 's|: /.*||' |
    tr -s ', ' '\n' | sed "s/:$(dpkg --print-architecture)\$//"
}

# An upgrade does not unpack a version again. If this fails, the package stays unfinished, which
# the run notices.
reinstall() {
  half=$(with_status half-installed | cut -d ' ' -f 1)
  [ -z "$half" ] || apt-get -y -q --no-remove $places $1 install --reinstall $half
}

download() {
  set -- '--download-only -o Debug::NoLocking=1'
  reinstall "$1"
  upgrade "$1"
}

apply() {
  # apt refuses to start while dpkg has a journal. A package that fails here may still be replaced,
  # and if another dpkg is still running, apt waits for it.
  [ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --configure -a --force-confdef --force-confold
  # `--no-download` would break sources with `file:`. apt finds the other packages in its cache.
  unattended='-o DPkg::Lock::Timeout=300
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold'
  reinstall "$unattended"
  upgrade "$unattended" "$@"
}
