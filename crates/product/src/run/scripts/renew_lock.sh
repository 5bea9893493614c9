
record=/run/launchpad/lock/record
if grep -qF "\"run_id\":\"$1\"" "$record" 2>/dev/null; then touch -c "$record"; echo kept; else echo lost; fi
