# Prints `PATH:LINE` for the settings by which apt, dnf or zypper may prefer another version of a package.
for file in /etc/apt/preferences /etc/apt/preferences.d/*; do
  # apt ignores files with other extensions.
  case ${file##*/} in *.pref) ;; *.* | *~) continue ;; esac
  grep -HsiE '^(Package|Pin):' "$file"
done
main=/etc/dnf/dnf.conf
[ -f $main ] || main=/etc/yum.conf
grep -HsE '^(exclude|excludepkgs|includepkgs) *=' $main
grep -HsE '^priority *=' /etc/yum.repos.d/*.repo /etc/zypp/repos.d/*.repo
exit 0
