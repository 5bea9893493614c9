# Follows signs.sh. Precedes the functions of one package manager, and a script that uses them.
#
# $1 the private directory of the run   $2 the options that select its sources and caches
#
# Each package manager defines these functions:
#   unsupported     prints the name of the program if launchpad cannot use this version of it
#   refresh STRICT  refreshes the private index. If STRICT is `yes`, every repository must answer
#   installed       prints `NAME VERSION` for each package
#   unfinished      prints `NAME VERSION` for each failed or interrupted installation
#   newer NAME…     prints `NAME VERSION` for each available update of these packages
#   hold            reads such lines, and hides those versions from the functions below
#   owners PATH…    prints the names of the packages that have these files
#   unhindered      shows the updates that would be possible without holds and staged releases
#   download        downloads all updates
#   resolve, apply [NAME=VERSION…]
#                   show and install all updates, or only the named ones
# shellcheck disable=SC2034,SC2154 # The other parts use and set these variables.
dir=$1 places=$2
shift 2
export LC_ALL=C
umask 022
job=$volatile/job

# Succeeds while an install is running, also that of a killed run.
is_installing() {
  [ ! -e "$job/status" ] && [ -s "$job/pid" ] && kill -0 "$(cat "$job/pid")" 2>/dev/null
}

is_own_job() {
  [ "$(cat "$job/owner" 2>/dev/null)" = "$dir" ]
}

# Prints the packages, and the evidence for a reboot.
state() {
  echo '== installed'
  installed || exit
  echo '== unfinished'
  unfinished || exit
  echo '== system'
  signs 120
  dockerd --version 2>/dev/null | sed -n 's/^Docker version \([^,]*\),.*/engine \1/p'
  timeout 10 docker version --format 'running-engine {{.Server.Version}}' 2>/dev/null
  echo
  df -Pk /boot 2>/dev/null | awk 'NR == 2 { print "boot-free", $4 }'
  du -k /boot/vmlinu* /boot/initr* 2>/dev/null | awk '{ print "boot-file", $1, $2 }'
  echo '== end'
}
