#!/bin/bash
# install.sh [-q] [PART...]: installs what these parts of make integration need on a bare Debian; without any, all.
# Programs come from apt. Jars, and conda, Python and Node.js packages go to ~/.cache/signalbox (SIGNALBOX_DEV_CACHE).
# It takes no time when everything is there.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
PATH=$PATH:/usr/sbin:/usr/local/sbin
need=()
want() { command -v "$1" >/dev/null || need+=("$2"); }
want_postgres() { ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || need+=(postgresql); }
fetches=()
fetch() { want flock util-linux; fetches+=("$*"); }
npm_packages() { want node nodejs; want npm npm; fetch "$@"; }
python_packages() { python3 -c "import ensurepip" 2>/dev/null || need+=(python3 python3-venv); fetch "$@"; }
jars() { want javac default-jdk-headless; want mvn maven; python_packages java17.sh; fetch "$@"; }

require() {
  local part
  for part; do
    case $part in
      breadth) require influxdb mqtt; want_postgres; want psql postgresql-client; python_packages spark/python.sh ;;
      browser) require mqtt; want chromium-headless-shell chromium-headless-shell; jars axe.sh; npm_packages oidc/provider.sh ;;
      cassandra) require mqtt; jars jars.sh cassandra; python_packages cassandra/cqlsh.sh --version ;;
      chaos) require cassandra; want ip iproute2; want nft nftables ;;
      cross | root | sampled | sim | slow) ;;
      data | matrix) require mqtt ;;
      deploy) require cassandra; want ip iproute2; python_packages kubernetes.sh ;;
      flume | hbase | kafka) jars jars.sh "$part" ;;
      influxdb) want influxd influxdb ;;
      kinesis) npm_packages kinesis/server.sh fetch ;;
      lint)
        want shellcheck shellcheck
        npm_packages web/lint.sh
        python_packages spark/python.sh
        python_packages spark/lint.sh
        ;;
      mqtt) want mosquitto mosquitto; want mosquitto_pub mosquitto-clients; want curl curl; want python3 python3; want ip iproute2 ;;
      nexmark) [ -x /usr/bin/time ] || need+=(time); python_packages spark/python.sh ;;
      nginx) want nginx nginx ;;
      notify) want prometheus-alertmanager prometheus-alertmanager; python_packages people/servers.sh ;;
      package)
        want mmdebstrap mmdebstrap
        want systemd-nspawn systemd-container
        [ "$(id -u)" != 0 ] || fetch debian.sh
        ;;
      pipeline) require cassandra kafka postgres spark ;;
      postgres)
        want_postgres
        want psql postgresql-client
        jars jars.sh pgjdbc
        npm_packages postgres/clients.sh
        python_packages postgres/clients.sh
        ;;
      prometheus) want promtool prometheus ;;
      rabbitmq) ls /usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server >/dev/null 2>&1 || need+=(rabbitmq-server) ;;
      race) want gcc build-essential ;;
      spark)
        require mqtt kafka
        jars jars.sh cassandra
        jars jars.sh spark-connectors
        python_packages spark/python.sh
        python_packages spark/lint.sh
        ;;
      superset)
        want chromium-headless-shell chromium-headless-shell
        /usr/bin/python3 -c "import ensurepip" 2>/dev/null || need+=(python3-venv)
        python_packages superset/superset.sh
        ;;
      upgrade) require mqtt; want_postgres; want chromium-headless-shell chromium-headless-shell; jars jars.sh cassandra ;;
      zeromq) /usr/bin/python3 -c 'import zmq' 2>/dev/null || need+=(python3-zmq) ;;
      *) echo "install.sh: there is no part \"$part\"; the parts are ${all[*]}" >&2; exit 2 ;;
    esac
  done
}

all=(browser cassandra chaos cross data deploy flume hbase influxdb kafka kinesis lint matrix mqtt nexmark nginx notify
  package pipeline postgres prometheus rabbitmq race root sampled sim slow spark superset upgrade zeromq)
quiet=
[ "${1:-}" != -q ] || { quiet=yes; shift; }
[ $# -gt 0 ] || set -- "${all[@]}"
require "$@"

if [ ${#need[@]} -gt 0 ]; then
  command -v apt-get >/dev/null || {
    echo "install.sh: missing: ${need[*]}; this machine has no apt-get: install them by its own means" >&2; exit 1; }
  as_root=()
  if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || { echo "install.sh: missing: ${need[*]}; run as root or install sudo" >&2; exit 1; }
    as_root=(sudo)
  fi
  echo "install.sh: installing ${need[*]}"
  log=$(mktemp)
  # RUNLEVEL=1 keeps packages from starting their services: tests start their own
  apt() { "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get -q -y -o Dpkg::Use-Pty=0 "$@" >>"$log" 2>&1; }
  { apt update && apt install --no-install-recommends "${need[@]}"; } || {
    tail -n 20 "$log" >&2; echo "install.sh: apt-get failed, whole log in $log" >&2; exit 1; }
  rm -f "$log"
fi

for line in "${fetches[@]}"; do
  read -ra words <<<"$line"
  "$here/${words[0]}" "${words[@]:1}" >/dev/null
done
[ -n "$quiet" ] || echo "install.sh: all there"
