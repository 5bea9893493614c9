
# `install` knows the option since zypper 1.14.8 (bsc#428822): not on SLES 12.
change=--allow-vendor-change
case $(zypper --version) in
  'zypper 1.'[0-9].* | 'zypper 1.1'[0-3].* | 'zypper 1.14.'[0-7]) change= ;;
esac
exec zypper --non-interactive --quiet ${places-} install --auto-agree-with-licenses $change ${download_only-} -- "$@" >&2
