
choose() {
  digest=sha256sum
  if [ "$1" -ge 16777216 ] && command -v openssl >/dev/null 2>&1; then
    nothing=e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
    case $(openssl dgst -sha256 -r </dev/null 2>/dev/null) in
    "$nothing "*) digest='openssl dgst -sha256 -r' ;;
    esac
  fi
}
sum() { $digest | cut -d' ' -f1; }
