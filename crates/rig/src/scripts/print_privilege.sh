printf '%s\n%s' "$as" "$refused"
