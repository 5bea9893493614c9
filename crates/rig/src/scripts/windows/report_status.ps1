# Ends with a status that is neither 0 nor 1, to show whether the default shell passes it on.
exit 44
