# Creates the directory of a download, with a copy of the host's sources that has the engine's new repository.
#
# $1 the directory   $2 the path of launchpad's repository file   $3 its new text   $4 the path of apt's keyring
set -eu
dir=$1 own=$2 text=$3 keyring=$4
rm -rf -- "$dir"
umask 022
mkdir -p "$dir/sources"
# The sources may contain passwords.
chmod 700 "$dir/sources"
for file in "${own%/*}"/*.list "${own%/*}"/*.sources "${own%/*}"/*.repo; do
  [ ! -f "$file" ] || cp "$file" "$dir/sources/"
done
printf '%s' "$text" >"$dir/sources/${own##*/}"
case $own in
  /etc/zypp/*)
    # zypper asks again whether to trust an unsigned repository, unless its cached index is current.
    mkdir -p "$dir/cache/raw"
    for index in /var/cache/zypp/raw/*; do
      [ ! -d "$index" ] || [ "${index##*/}" = mirantis ] || cp -pR "$index" "$dir/cache/raw/"
    done
    exit 0
    ;;
  *.repo)
    # subscription-manager rewrites the host's file whenever dnf starts, whatever `reposdir` is.
    [ ! -f "${own%/*}/redhat.repo" ] || ln -sf "${own%/*}/redhat.repo" "$dir/sources/redhat.repo"
    main=/etc/dnf/dnf.conf
    [ -f $main ] || main=/etc/yum.conf
    others=$(sed -n 's/^reposdir *=//p' $main 2>/dev/null | tr ',' ' ')
    count=0
    for other in ${others:-/etc/yum/repos.d /etc/distro.repos.d}; do
      [ "${other%/}" != "${own%/*}" ] || continue
      count=$((count + 1))
      # The prefix keeps equal names apart. Of two repositories with one id, dnf takes the first.
      for file in "$other"/*.repo; do
        [ ! -f "$file" ] || cp "$file" "$dir/sources/zz$count-${file##*/}"
      done
    done
    exit 0
    ;;
esac

[ ! -f /etc/apt/sources.list ] || cp /etc/apt/sources.list "$dir/sources/00-launchpad-main.list"
# apt rejects two entries for one repository if their keyrings differ, so all entries get the new one.
sed -i "s|$keyring|$dir/keyring.gpg|" "$dir"/sources/*
# Hooks of the refresh would update other programs' data from this index.
echo '#clear APT::Update;' >"$dir/apt.conf"
mkdir -p "$dir/lists/partial" "$dir/archives/partial"
# apt tolerates an expired key of another repository only if it has an earlier index of that repository.
set -- /var/lib/apt/lists/*_*
[ ! -f "$1" ] || cp -p "$@" "$dir/lists/"
