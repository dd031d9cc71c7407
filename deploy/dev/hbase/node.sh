#!/bin/bash
# One real HBase node with its REST gateway for development and tests, from plain jars.
#
#   node.sh run   DIR server|gateway [ADDRESS [PORT]]   one of the two in the foreground, data below DIR
#   node.sh start DIR [ADDRESS [PORT]]                  what is not running of both in the background, until the gateway has an answer from the server
#   node.sh stop  DIR | kill9 DIR | wipe DIR            kill9 ends the server only
#
# ADDRESS is a loopback address of its own for each node (default: 127.0.0.1). The gateway is at port 8080.
# PORT is that of ZooKeeper, on 127.0.0.1 (default: 2181).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
[ $# -ge 2 ] || { sed -n '2,9p' "$0" >&2; exit 2; }
cmd=$1
mkdir -p "$2"
dir=$(cd "$2" && pwd)

# prepare server|gateway ADDRESS PORT
prepare() {
  lib=$("$here/../jars.sh" hbase)
  mkdir -p "$dir/conf" "$dir/tmp"
  sed -e "s#@DIR@#$dir#g;s#@ADDRESS@#$2#g;s#@ZOOKEEPER@#$3#" "$here/hbase-site.xml.in" > "$dir/conf/hbase-site.xml"
  java=("$("$here/../java17.sh")/bin/java" -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:+ExitOnOutOfMemoryError -Xmx256m -Djava.net.preferIPv4Stack=true "-Dlog4j.configuration=file:$here/log4j.properties")
  local p
  for p in java.lang java.nio java.io java.util java.net java.util.concurrent sun.nio.ch jdk.internal.ref; do
    java+=(--add-opens "java.base/$p=ALL-UNNAMED")
  done
  java+=(-cp "$dir/conf:$lib/*")
  case $1 in
  server) java+=(org.apache.hadoop.hbase.master.HMaster start);;
  gateway) java+=(org.apache.hadoop.hbase.rest.RESTServer -p 8080 start);;
  esac
}

pid() { cat "$dir/$1.pid"; }
alive() { readlink "/proc/$(pid "$1" 2>/dev/null || echo 0)/exe" >/dev/null 2>&1; } # false for a zombie, unlike kill -0

case $cmd in
run)
  prepare "$3" "${4:-127.0.0.1}" "${5:-2181}"
  exec "${java[@]}" >> "$dir/$3.log" 2>&1 </dev/null;;
start)
  address=${3:-127.0.0.1}
  for part in server gateway; do
    alive $part && continue
    prepare $part "$address" "${4:-2181}"
    # a session of its own and no inherited descriptors: a lock or pipe of the caller must not live as long as the server
    setsid "${java[@]}" >> "$dir/$part.log" 2>&1 </dev/null 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&- &
    echo $! > "$dir/$part.pid"
  done
  for _ in $(seq 600); do
    curl -sf -m 5 "http://$address:8080/namespaces" 2>/dev/null | grep -q default && exit 0 # the port answers long before
    for part in server gateway; do
      alive $part || { echo "node.sh: the $part in $dir ended:" >&2; tail -n 5 "$dir/$part.log" >&2; exit 1; }
    done
    sleep 0.1
  done
  echo "node.sh: no HBase behind $address:8080 in time; see $dir/*.log" >&2
  exit 1;;
stop)
  for part in gateway server; do
    alive $part && kill "$(pid $part)"
    for _ in $(seq 300); do alive $part || break; sleep 0.1; done
  done;;
kill9) kill -9 "$(pid server)";;
wipe) rm -rf "$dir";;
*) echo "node.sh: unknown command $cmd" >&2; exit 2;;
esac
