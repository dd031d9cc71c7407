#!/bin/bash
# A PostgreSQL for development and tests: Debian's programs, data of its own.
#
#   server.sh run   DIR [ADDRESS]   in the foreground, data below DIR
#   server.sh start DIR [ADDRESS]   in the background, until it answers
#   server.sh stop  DIR | kill9 DIR | wipe DIR
#
# ADDRESS is a loopback address (default: 127.0.0.1); the port is 5432. User and database are called signalbox, there is no password.
set -euo pipefail
[ $# -ge 2 ] || { sed -n '2,8p' "$0" >&2; exit 2; }
cmd=$1
mkdir -p "$2"
dir=$(cd "$2" && pwd)
data=$dir/data log=$dir/stdout.log address=${3:-127.0.0.1}
bin=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)

# Backends outlive a killed server for a moment, and no other one may begin meanwhile.
# shellcheck disable=SC2010 # grep matches link targets, not file names
idle() { ! ls -l /proc/[0-9]*/cwd 2>/dev/null | grep -q " $data\$"; }

prepare() {
  [ -n "$bin" ] || { echo "server.sh: PostgreSQL is missing: run deploy/dev/install.sh" >&2; exit 1; }
  as=()
  if [ "$(id -u)" = 0 ]; then # it refuses to run as root
    as=(setpriv --reuid=postgres --regid=postgres --clear-groups)
    chown postgres "$dir"
  fi
  cd "$dir"
  if [ ! -f "$data/PG_VERSION" ]; then
    "${as[@]}" "$bin/initdb" -D "$data" -U signalbox -A trust -E UTF8 --locale=C.UTF-8 --no-sync >> "$log" 2>&1 &&
      echo "CREATE DATABASE signalbox" | "${as[@]}" "$bin/postgres" --single -D "$data" postgres >> "$log" 2>&1 ||
      { echo "server.sh: no database in $data:" >&2; tail -n 5 "$log" >&2; exit 1; }
  fi
  until idle; do sleep 0.05; done
  rm -f "$data/postmaster.pid" # of a killed one that its parent has not buried yet
  server=("${as[@]}" "$bin/postgres" -D "$data" -c "listen_addresses=$address" -c port=5432 -c unix_socket_directories=)
}

pid() { head -n 1 "$data/postmaster.pid"; }

case $cmd in
run)
  prepare
  exec "${server[@]}" >> "$log" 2>&1 </dev/null;;
start)
  prepare
  # a session of its own and no inherited descriptors: a lock or pipe of the caller must not live as long as the server
  setsid "${server[@]}" >> "$log" 2>&1 </dev/null 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&- &
  for _ in $(seq 300); do
    "$bin/pg_isready" -q -h "$address" && exit 0
    sleep 0.1
  done
  echo "server.sh: no PostgreSQL on $address:5432 in time:" >&2
  tail -n 5 "$log" >&2
  exit 1;;
stop)
  kill -INT "$(pid)"
  for _ in $(seq 300); do idle && exit 0; sleep 0.1; done
  exit 1;;
kill9) kill -9 "$(pid)";;
wipe) rm -rf "$dir";;
*) echo "server.sh: unknown command $cmd" >&2; exit 2;;
esac
