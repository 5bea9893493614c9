
set -eu
umask 077
temp=$(mktemp)
trap 'rm -f -- "$temp"' EXIT
trap 'exit 1' HUP INT TERM
# The address may hold a password, and argument lists are for everybody to read.
printf 'url = %s\n' "$1" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o "$temp"
grep -q -e '-----BEGIN PGP PUBLIC KEY BLOCK-----' "$temp" || { echo "the response from $1 contains no public key" >&2; exit 1; }
(
set -- "$temp" "${3-}"
#check
)
before=" $(rpm -qa 'gpg-pubkey*' | tr '\n' ' ')"
rpm --import "$temp"
for key in $(rpm -qa 'gpg-pubkey*'); do
  case $before in
  *" $key "*) ;;
  *) mkdir -p -- "$(dirname -- "$2")"; echo "$key" >> "$2" ;;
  esac
done
