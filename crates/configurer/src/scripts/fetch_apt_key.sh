
set -eu
umask 022
temp=$(mktemp -d)
trap 'rm -rf -- "$temp"' EXIT
trap 'exit 1' HUP INT TERM
# The address may hold a password, and argument lists are for everybody to read.
printf 'url = %s\n' "$1" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o "$temp/key"
chmod 700 "$temp"
show() { GNUPGHOME=$temp gpg --batch --quiet --no-tty "$1" "$temp/key" > "$temp/keys" 2> "$temp/said"; }
# Ubuntu 18.04 has gpg 2.2.4, which does not know the option.
show --show-keys || { grep -q 'nvalid option' "$temp/said" && show --with-fingerprint; } ||
  { echo "the response from $1 is not a public key:" >&2; cat "$temp/said" >&2; exit 1; }
grep -q '^pub' "$temp/keys" || { echo "the response from $1 contains no public key" >&2; exit 1; }
(
set -- "$temp/key" "${3-}"
#check
)
if grep -q -e '-----BEGIN' "$temp/key"; then
  GNUPGHOME=$temp gpg --batch --quiet --no-tty --yes --output "$temp/keyring" --dearmor "$temp/key"
else
  mv "$temp/key" "$temp/keyring"
fi
mkdir -p "$(dirname "$2")"
install -m 0644 "$temp/keyring" "$2.launchpad-new"
sync "$2.launchpad-new"
mv -f "$2.launchpad-new" "$2"
sync "$(dirname "$2")" 2>/dev/null || :
