# Runs the script $1 in a session of its own, so that it finishes even if launchpad cancels this command.
# The script gets the other arguments, and the input.
script=$1
shift
input=$(cat) || exit
printf '%s\n' "$input" | setsid sh -c "$script" sh "$@" &
wait $!
