[ ! -d /run/systemd/system ] || exec systemctl daemon-reload
