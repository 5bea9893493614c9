# Restores the files that save_package_sources.sh has copied, and removes those that did not exist.
#
# $1 the directory of the download; the other arguments are the files
set -eu
saved=$1/previous
shift
[ -d "$saved" ] || exit 0
for file; do
  if [ -e "$saved/${file##*/}" ]; then
    cp -p "$saved/${file##*/}" "$file.launchpad-new"
    sync "$file.launchpad-new"
    mv -f "$file.launchpad-new" "$file"
    sync "${file%/*}" 2>/dev/null || :
  else
    rm -f -- "$file"
  fi
done
