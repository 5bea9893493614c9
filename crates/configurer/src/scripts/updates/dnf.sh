# The functions of common.sh for dnf 4, which follow those of rpm.sh.
# shellcheck disable=SC2046,SC2086,SC2154 # common.sh sets the variables; lists have several words.

unsupported() {
  if ! command -v dnf >/dev/null; then
    echo 'yum 3'
  elif readlink -f "$(command -v dnf)" | grep -q dnf5; then
    echo 'dnf 5'
  fi
}

# The refresh is the only one of the run, so that the updates stay those of the plan.
private() {
  dnf $places --setopt=keepcache=1 --setopt=metadata_expire=-1 '--setopt=*.metadata_expire=-1' \
    "--setopt=*.skip_if_unavailable=$(cat "$dir/lenient")" $(cat "$dir/holds" 2>/dev/null) "$@"
}

refresh() {
  if [ "$1" = yes ]; then echo 0; else echo 1; fi >"$dir/lenient"
  private -y -q makecache >&2 || return
  if [ "$1" = yes ] && [ -z "$(find "$dir/cache" -name repomd.xml)" ]; then
    echo 'no repository is enabled' >&2
    return 1
  fi
}

newer() {
  all=$(private -q --cacheonly repoquery --upgrades --qf '%{name} %{evr}' "$@") || return
  printf '%s\n' "$all" | grep -E '^[^ ]+ [0-9][^ ]*$' || :
}

hold() { awk '{ print "--exclude=" $1 "-" $2 }' >"$dir/holds"; }

specs() { echo "$*" | tr '=' -; }

# Without `--nobest`, an update that needs a held package would be an error.
resolve() {
  # A declined transaction has the same exit status as an error.
  said=$(private --cacheonly --assumeno --nobest upgrade $(specs "$@") 2>&1) || case $said in
    *'Transaction Summary'*) ;;
    *)
      printf '%s\n' "$said" >&2
      return 1
      ;;
  esac
  printf '%s\n' "$said"
}

unhindered() {
  private --cacheonly --assumeno --nobest --disableexcludes=all --disableplugin=versionlock upgrade 2>&1
}

download() {
  private -y --downloadonly --nobest upgrade || return
  # Without the old package in a repository, an update may still replace it.
  again=$(unfinished | tr ' ' -)
  [ -z "$again" ] || private -y --downloadonly reinstall $again || :
}

update() { private -y --cacheonly --nobest upgrade $(specs "$@"); }

reinstall() { private -y --cacheonly reinstall $(specs "$@"); }
