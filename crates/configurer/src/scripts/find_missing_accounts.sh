# Prints the arguments, `user:NAME` or `group:NAME`, that the host does not know.
for account; do
  case $account in user:*) database='passwd' ;; *) database='group' ;; esac
  timeout 10 getent "$database" "${account#*:}" >/dev/null 2>&1
  [ $? != 2 ] || printf '%s\n' "$account"
done
