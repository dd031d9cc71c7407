#!/bin/bash
# Installs what the tests need beside Go on a bare Debian: the programs below, Java and Maven for
# Cassandra, Kafka and HBase, mmdebstrap and systemd-nspawn for a Debian of its own. The jars of the servers, those for Python and axe-core go to
# ~/.cache/signalbox (SIGNALBOX_DEV_CACHE). May be run again at any time; when everything is there it only looks and takes no time.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
PATH=$PATH:/usr/sbin:/usr/local/sbin
need=()
want() { command -v "$1" >/dev/null || need+=("$2"); }
want mosquitto mosquitto
want mosquitto_pub mosquitto-clients
want nginx nginx
want chromium chromium
want javac default-jdk-headless
want mvn maven
want prometheus-alertmanager prometheus-alertmanager
want promtool prometheus
want node nodejs
want npm npm
want shellcheck shellcheck
want flock util-linux
want ip iproute2
want nft nftables
want mmdebstrap mmdebstrap
want systemd-nspawn systemd-container
ls /usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server >/dev/null 2>&1 || need+=(rabbitmq-server)
/usr/bin/python3 -c 'import zmq' 2>/dev/null || need+=(python3-zmq)
ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || need+=(postgresql)
want psql postgresql-client
want python3 python3
python3 -c "import ensurepip" 2>/dev/null || need+=(python3-venv)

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

for name in cassandra kafka flume hbase pgjdbc; do "$here/jars.sh" $name >/dev/null; done
"$here/cassandra/cqlsh.sh" --version >/dev/null
"$here/axe.sh" >/dev/null
"$here/postgres/clients.sh" >/dev/null
"$here/spark/python.sh" >/dev/null
"$here/spark/lint.sh"
"$here/web/lint.sh"
"$here/superset/superset.sh" >/dev/null
"$here/kinesis/server.sh" fetch >/dev/null
"$here/people/servers.sh" >/dev/null
[ "$(id -u)" != 0 ] || "$here/debian.sh" >/dev/null
[ "${1:-}" = -q ] || echo "install.sh: all there"
