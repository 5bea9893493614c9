exec rm -rf -- "$@"
