if [ -n "$2" ]; then
  # Every system but EL has it from the start, or gets it before.
  command -v gpg >/dev/null || dnf install -y -q gnupg2 >&2
  home=$(mktemp -d)
  show() { GNUPGHOME=$home gpg --batch --quiet --no-tty --with-colons "$1" "$2" 2>/dev/null; }
  # gpg 2.0 of SLES 12 and 2.2.4 of Ubuntu 18.04 do not know the first option.
  found=$({ show --show-keys "$1" || show --with-fingerprint "$1"; } |
    sed -n '/^pub/,/^fpr/s/^fpr:*\([0-9A-F]*\):.*/\1/p')
  rm -rf -- "$home"
  [ -n "$found" ] || { echo 'the repository serves no key that gpg can read' >&2; exit 1; }
  for key in $found; do
    case " $2 " in
    *" $key "*) ;;
    *)
      echo "the packages of the repository are signed by an unexpected key: $key, not $2. If it is the right one, add" \
        "it to spec.mcr.repoKeys" >&2
      exit 1 ;;
    esac
  done
fi
