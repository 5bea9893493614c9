#!/bin/sh
# The entry point of both database images: PostgreSQL if the image has it, and otherwise a stand-in.
# Like the official image, it initialises an empty volume without a complaint. `database rows` prints all rows.
set -eu
bin=/usr/lib/postgresql/15/bin

if [ "${1:-}" = rows ]; then
    [ -d $bin ] || exec cat /data/rows
    exec $bin/psql -h 127.0.0.1 -U postgres -Atc 'select id from rows'
fi

start_postgres() {
    if [ ! -d /data/pg ]; then
        rm -rf /data/new
        su -s /bin/sh postgres -c "$bin/initdb --no-sync --no-locale --auth trust /data/new"
        echo 'host all all 10.77.0.0/16 trust' >>/data/new/pg_hba.conf
        echo 'create table rows (id bigint primary key)' | su -s /bin/sh postgres -c "$bin/postgres --single -D /data/new"
        mv /data/new /data/pg
    fi
    su -s /bin/sh postgres -c "exec $bin/postgres -D /data/pg -h 0.0.0.0 -k /tmp" >>/data/log 2>&1 &
}

start_stand_in() {
    touch /data/rows /data/log
    # shellcheck disable=SC2016 # The inner shell expands it.
    nc -ll -p 5432 -e sh -c 'read -r row && echo "$row" >>/data/rows && echo "INSERT 0 1"' &
}

# Takes longer than the 10 s that a stopping engine grants, as the last checkpoint of a large database does.
stop() {
    trap '' TERM
    echo stopping >>/data/history
    sleep "${STOP_SECONDS:-13}"
    if [ -d $bin ]; then
        kill -INT "$server"
        wait "$server"
    fi
    echo stopped >>/data/history
    exit 0
}

if [ -d $bin ]; then start_postgres; else start_stand_in; fi
server=$!
trap stop TERM
echo started >>/data/history
wait "$server"
