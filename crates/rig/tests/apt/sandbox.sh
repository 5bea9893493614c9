# Replaces the package database with an empty one, and offers two versions of `lib` and `engine`.
# Run this in a private mount namespace, in an empty directory.
#
# $1 the commands to run first; $2 the script to test; $3 its argument
set -eu
exec 3>&1 >&2
chmod 755 .
for directory in /var/lib/dpkg /var/lib/apt /var/cache/apt /var/log /etc/apt /etc/dpkg /opt; do
  mount -t tmpfs none "$directory"
done
mkdir -p /var/lib/dpkg/updates /var/lib/dpkg/info /var/lib/apt/lists/partial /var/log/apt \
  /var/cache/apt/archives/partial /etc/apt/apt.conf.d /etc/apt/preferences.d /opt/bin
: >/var/lib/dpkg/status
PATH=/opt/bin:$PATH

build() {
  tree=$1_$2
  mkdir -p "$tree/DEBIAN" "$tree/opt"
  printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n%b' \
    "$1" "$2" "$3" >"$tree/DEBIAN/control"
  echo "version $2" >"$tree/opt/$1.conf"
  echo "/opt/$1.conf" >"$tree/DEBIAN/conffiles"
  cat >"$tree/DEBIAN/preinst" <<'END'
#!/bin/sh
if rm /opt/interrupt 2>/dev/null; then kill -KILL $PPID; fi
END
  chmod 755 "$tree/DEBIAN" "$tree/DEBIAN/preinst"
  dpkg-deb -Znone -b "$tree"
  cat "$tree/DEBIAN/control" >>Packages
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' \
    "$tree.deb" "$(stat -c %s "$tree.deb")" "$(sha256sum <"$tree.deb" | cut -c 1-64)" >>Packages
}
# Kills dpkg while it unpacks an archive.
interrupt() { : >/opt/interrupt; dpkg -i "$1.deb" || :; }

for version in 1 2; do
  build lib "$version" ''
  build engine "$version" 'Depends: lib\n'
done
echo "deb [trusted=yes] file:$PWD ./" >/etc/apt/sources.list
apt-get update -qq

eval "$1"
status=0
sh -c "$2" sh "$3" </dev/null || status=$?
packages=$(dpkg-query -W -f '${Package} ${Version} ${db:Status-Abbrev}')
printf '%s: %s%s' "$status" "$packages" "$(grep -sx edited /opt/lib.conf)" >&3
