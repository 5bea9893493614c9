# The functions of common.sh that dnf and zypper share.
# shellcheck disable=SC2154 # common.sh sets the variables.

# rpm does not remember that a script has failed.
failed=/var/lib/launchpad/failed-updates

installed() {
  all=$(rpm -qa --qf '%{NAME} %|EPOCH?{%{EPOCH}:}|%{VERSION}-%{RELEASE}\n') || return
  printf '%s\n' "$all" | sed 's/ 0:/ /'
}

owners() { rpm -qf --qf '%{NAME}\n' "$@" 2>/dev/null | grep -v ' '; }

unfinished() {
  [ ! -s $failed ] || installed | grep -Fx -f $failed || :
}

# Runs a transaction, and fails if it reports a failed script, even with the exit status 0.
transact() {
  installed >"$dir/before" || return
  { "$@" 2>&1; echo $? >"$dir/status"; } | tee "$dir/transaction"
  installed >"$dir/after" || return
  # Only a package that has just been installed can be repaired by a reinstall.
  grep -Fxv -f "$dir/before" "$dir/after" | while read -r name version; do
    if grep -E 'script(let)? failed' "$dir/transaction" |
      grep -Fq -e "($name-${version#*:}." -e "($name-$version."; then
      mkdir -p "${failed%/*}" && echo "$name $version" >>$failed && sync $failed "${failed%/*}"
    fi
  done
  ! grep -Eq 'script(let)? failed|^Error in .* scriptlet' "$dir/transaction" &&
    [ "$(cat "$dir/status")" = 0 ]
}

# Installs the updates, and then reinstalls the failed packages that no update has replaced.
apply() {
  transact update "$@" || return
  again=$(unfinished | tr ' ' =)
  # shellcheck disable=SC2086 # One word for each package.
  [ -z "$again" ] || transact reinstall $again || return
  rm -f $failed
}
