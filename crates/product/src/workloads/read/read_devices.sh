# Prints each mount of the processes in the arguments: the process, the device and the mount point.
for process; do
  # A container can exit at any time.
  awk -v process="$process" '{ print process, $3, $5 }' <"/proc/$process/mountinfo" ||
    [ ! -e "/proc/$process/root" ] || exit
done
