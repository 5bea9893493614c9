set -eu
path=$1 mode=$2 owner=$3 sum=$4
if [ -L "$path" ]; then path=$(readlink -f -- "$path"); fi
dir=${path%/*} name=${path##*/}
has_content() { [ "$(sha256sum < "$1" | cut -d' ' -f1)" = "$sum" ]; }
is_current() {
  [ -f "$path" ] || return 1
  case $(stat -c ',%a %U:%G,%a %u:%g,' -- "$path") in
    *",${mode#0} $owner,"*) has_content "$path" ;;
    *) return 1 ;;
  esac
}
# New directories belong to root, or to the user whose home they are in.
make_directories() {
  account='' above='' rest=${dir#/}/
  while [ -n "$rest" ]; do
    above=$above/${rest%%/*} rest=${rest#*/} user=${owner%:*}
    [ ! -d "$above" ] || user=$(stat -c %u -- "$above/.")
    if [ "$user" != 0 ] && [ "$user" != root ]; then
      entry=$(getent passwd "$user" | cut -d: -f3,4,6)
      case ${entry%/} in *:"$above") account=${entry%:*} ;; esac
    fi
    [ ! -d "$above" ] || continue
    mkdir -p -- "$above"
    [ -z "$account" ] || chown -h "$account" "$above"
  done
}
# In this order, because chown clears the set-user-ID bit.
set_attributes() { chown "$owner" "$1" && chmod "$mode" "$1"; }
replace() {
  # The copy has the ACL and the SELinux label, but also the old mode, so its directory is private.
  mkdir -m 700 -- "$temp" || return
  [ ! -f "$path" ] || cp -a -- "$path" "$new" || return
  cat > "$new" || return
  has_content "$new" || { echo 'the content arrived incomplete' >&2; return 1; }
  # Otherwise, a power cut can keep the rename and lose the content.
  sync -- "$new" || return
  set_attributes "$new" || return
  mv -f -- "$new" "$path" 2>/dev/null ||
    { cat < "$new" > "$path" && sync -- "$path" && set_attributes "$path"; }
}
if is_current; then
  cat > /dev/null
  echo same
  exit 0
fi
umask 022
[ -d "$dir/" ] || make_directories
umask 077
temp=$dir/.$name.launchpad-$$
new=$temp/$name
# Signals go to all processes, and must not end the removal.
tidy() { trap '' HUP INT TERM PIPE; [ ! -e "$temp" ] || rm -rf -- "$temp"; }
trap tidy EXIT
trap 'tidy; exit 1' HUP INT TERM PIPE
[ ! -e "$temp" ] || rm -rf -- "$temp"
# On a shared file system, another host may have written the file, and removed this copy.
replace || is_current
# Some file systems cannot sync a directory.
sync -- "$dir/" 2>/dev/null || :
# This includes the copies of killed writes.
rm -rf -- "$dir/.$name".launchpad-[0-9]* || :
echo written
