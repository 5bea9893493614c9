# The functions of common.sh for zypper, which follow those of rpm.sh.
# shellcheck disable=SC2086,SC2154 # common.sh sets the variables; `$places` has several words.
export ZYPP_LOCK_TIMEOUT=300
[ ! -e "$dir/zypp.conf" ] || export ZYPP_CONF="$dir/zypp.conf"

unsupported() {
  [ -w /usr ] || echo 'zypper on a read-only system'
}

# The refresh is the only one of the run, so that the updates stay those of the plan.
private() {
  zypper --non-interactive --no-refresh $places "$@"
  status=$?
  # 102 and 103 ask for a reboot and for a restart of zypper.
  case $status in 102 | 103) return 0 ;; esac
  [ $status != 106 ] || [ ! -e "$dir/lenient" ] || return 0
  return $status
}

refresh() {
  [ "$1" = yes ] || : >"$dir/lenient"
  zypper --non-interactive --quiet $places refresh >&2 || [ "$1" != yes ]
}

newer() {
  all=$(private --xmlout search --details --match-exact --type package "$@") || return
  offered=$(printf '%s\n' "$all" |
    sed -n 's/^<solvable .* name="\([^"]*\)".* edition="\([^"]*\)".*/\1 \2/p')
  printf '%s\n' "$offered" | while read -r name version; do
    old=$(installed | awk -v name="$name" '$1 == name { print $2; exit }')
    if zypper --terse versioncmp "$version" "$old" | grep -q '^[1-9]'; then
      echo "$name $version"
    fi
  done
}

# With ZYPP_CONF, libzypp reads no other file. Its drop-ins apply in the order of their names.
settings() {
  for file in zypp.conf $(for path in /etc /run /usr/etc; do
    find $path/zypp/zypp.conf.d -name '*.conf' 2>/dev/null | sed 's|.*/zypp/||'
  done | sort -u); do
    cat "/etc/zypp/$file" 2>/dev/null || cat "/run/zypp/$file" 2>/dev/null ||
      cat "/usr/etc/zypp/$file" 2>/dev/null
    echo
  done
}

# zypper has no option for a lock, so it gets a copy of its settings that names another lock file.
hold() {
  awk '{ print "type: package\nmatch_type: exact"
    printf "solvable_name: %s\nversion: == %s\n\n", $1, $2 }' >"$dir/locks"
  settings=$(settings)
  own=$(printf '%s\n' "$settings" | sed -n 's/^ *locksfile\.path *= *//p' | tail -n 1)
  [ ! -e "${own:=/etc/zypp/locks}" ] || cat "$own" >>"$dir/locks"
  printf '%s\n[main]\nlocksfile.path = %s\n' "$settings" "$dir/locks" >"$dir/zypp.conf"
  export ZYPP_CONF="$dir/zypp.conf"
}

upgrade() {
  global=$1 options=$2
  shift 2
  if [ $# = 0 ]; then verb=update; else verb=install; fi
  private $global $verb --auto-agree-with-licenses $options "$@"
}

resolve() {
  said=$(upgrade --xmlout --dry-run "$@") || { printf '%s\n' "$said" >&2; return 1; }
  printf '%s\n' "$said"
}

is_installable() {
  ZYPP_CONF=$dir/unlocked.conf zypper --non-interactive --no-refresh $places \
    install --dry-run --auto-agree-with-licenses --allow-vendor-change "$@" >/dev/null 2>&1
  # The status for a problem with dependencies.
  [ $? != 4 ]
}

# zypper does not say why it omits an update, so this tries the omitted ones without any lock.
unhindered() {
  all=$(private --xmlout list-updates --all) || return
  printf '%s\n' "$all"
  printf '%s\n[main]\nlocksfile.path = /dev/null\n' "$(settings)" >"$dir/unlocked.conf"
  omitted=
  for update in $(printf '%s\n' "$all" | tr '<' '\n' |
    sed -n 's/^update .* name="\([^"]*\)" edition="\([^"]*\)".*/\1=\2/p'); do
    grep -Fq " name=\"${update%%=*}\"" "$dir/resolved" ||
      grep -Fxq "solvable_name: ${update%%=*}" "$dir/locks" || omitted="$omitted $update"
  done
  if [ -z "$omitted" ] || is_installable $omitted; then return 0; fi
  for update in $omitted; do
    is_installable "$update" || echo "blocked ${update%%=*}"
  done
}

download() {
  upgrade '' --download-only || return
  # Without the old package in a repository, an update may still replace it.
  again=$(unfinished | tr ' ' =)
  [ -z "$again" ] || private install --force --download-only $again || :
}

update() { upgrade '' '' "$@"; }

reinstall() { private install --force "$@"; }
