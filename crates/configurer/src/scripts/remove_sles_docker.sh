
if rpm -q docker >/dev/null 2>&1 && ! rpm -q docker-ee >/dev/null 2>&1; then
  ZYPP_LOCK_TIMEOUT=300 zypper --non-interactive --quiet remove --clean-deps docker >&2
fi
