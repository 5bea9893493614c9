# Copies the files that an upgrade replaces, for restore_package_sources.sh.
#
# $1 the directory of the download; the other arguments are the files
set -eu
saved=$1/previous
shift
# A step that is repeated after a lost connection may have replaced them already.
[ ! -d "$saved" ] || exit 0
umask 077
mkdir -p "$saved.new"
for file; do
  [ ! -e "$file" ] || { cp -p "$file" "$saved.new/"; sync "$saved.new/${file##*/}"; }
done
mv "$saved.new" "$saved"
sync "$saved" "${saved%/*}" 2>/dev/null || :
