# Prints the transaction that would install packages. The arguments are options of dnf, and the names of the packages.
export LC_ALL=C
tool=$(command -v dnf || command -v yum) || exit 1
# A declined transaction has the same exit status as an error.
said=$("$tool" install --assumeno "$@" 2>&1) || case $said in
  *'Transaction Summary'*) ;;
  *)
    printf '%s\n' "$said" >&2
    exit 1
    ;;
esac
printf '%s\n' "$said"
