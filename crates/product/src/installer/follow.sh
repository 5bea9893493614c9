docker logs --follow "$1" 2>&1
