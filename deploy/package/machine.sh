#!/bin/bash
# What people do with the package, on a Debian of its own with systemd: TestPackage runs it there, as root. /test has the
# package, and takes what this says. The network is that of the machine alone.
set -Eeuo pipefail
exec >/test/log 2>&1
trap 'echo "machine.sh:$LINENO: $BASH_COMMAND: failed"; cat /tmp/said; systemctl --no-pager status "signalbox*" || true; journalctl --no-pager -n 60 -u "signalbox*" -u "core*" || true' ERR
trap 'systemctl poweroff --no-block 2>/dev/null' EXIT # the bus may be gone before it answers
cd /root

# says TEXT COMMAND: what the command prints has the text
says() { "${@:2}" >/tmp/said 2>&1 || true; grep -q -- "$1" /tmp/said; }
# soon COMMAND: it is true within two minutes
soon() {
  local end=$((SECONDS + 120))
  until "$@"; do
    [ $SECONDS -lt $end ] || { echo "not within two minutes: $*"; cat /tmp/said; return 1; }
    read -rt 0.2 <>/tmp/never || true
  done
}
mkfifo /tmp/never
freezers() { says '^40' signalbox query --format csv "$@" "SELECT count(*) AS freezers FROM freezer_now"; }
idle() { ! systemctl is-active --quiet "$@"; }
step() { echo "== $*"; }

step "install: nothing runs, and it says what to type"
says "sudo systemctl enable --now signalbox" apt-get install -y /test/signalbox.deb
for u in signalbox signalbox-core signalbox-edge; do idle $u; done
systemd-analyze security --no-pager --offline=true --threshold=20 /usr/lib/systemd/system/signalbox{,-core,-edge}.service | grep Overall

step "a service without its configuration says which file is missing"
if systemctl start signalbox-core; then false; fi
soon says "open /etc/signalbox/core.yaml: no such file" journalctl --no-pager -u signalbox-core
systemctl stop signalbox-core

step "a shop: agent, core and page, with the example"
cp -r /usr/share/signalbox/deploy/freezers/. /var/lib/signalbox
chmod 600 /var/lib/signalbox/*.yaml # as discover leaves them for root
systemctl enable --now signalbox
sed 's/eq .N 13/eq .N 0/' /usr/share/signalbox/deploy/freezers/devices.yaml >devices.yaml # no freezer loses its power
signalbox-sim devices --config devices.yaml --every 1s >/dev/null &
soon freezers
exec 3<>/dev/tcp/127.0.0.1/7400; printf 'GET / HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3; says "<title>" cat <&3
test "$(stat -c %U /var/lib/signalbox/data)" = signalbox

step "a backup to a folder that a drop-in allows"
install -d -o signalbox /mnt/backups /etc/systemd/system/signalbox.service.d
printf '[Service]\nReadWritePaths=/mnt/backups\n' >/etc/systemd/system/signalbox.service.d/backups.conf
systemctl daemon-reload
echo 'backup: {to: /mnt/backups, every: 1h}' >/var/lib/signalbox/core.yaml
systemctl restart signalbox
soon says . ls -A /mnt/backups

step "upgrade: what ran runs again, edits and data stay"
echo "# mine" >>/var/lib/signalbox/rules.yaml
dpkg-deb -R /test/signalbox.deb /tmp/next
sed -i 's/^Version: .*/Version: 9.0.0/' /tmp/next/DEBIAN/control
dpkg-deb -Znone -b /tmp/next /tmp/next.deb
before=$(systemctl show -P MainPID signalbox)
apt-get install -y /tmp/next.deb
test "$(systemctl show -P MainPID signalbox)" != "$before"
idle signalbox-core
grep -q "# mine" /var/lib/signalbox/rules.yaml
soon freezers

step "go back, as with an upgrade"
apt-get install -y --allow-downgrades /test/signalbox.deb
soon freezers
systemctl disable --now signalbox

step "three core nodes with certificates: the unit as it is, but for the names of file and folder"
signalbox cert ca
signalbox cert node core1=127.0.0.1 core2=127.0.0.2 core3=127.0.0.3
for i in 1 2 3; do
  mkdir /var/lib/core$i
  cp -r core$i/. /var/lib/core$i
  sed "s|/var/lib/signalbox|/var/lib/core$i|; s|StateDirectory=.*|StateDirectory=core$i|; s|core.yaml|core$i.yaml|" /usr/lib/systemd/system/signalbox-core.service >/etc/systemd/system/core$i.service
  cat >/etc/signalbox/core$i.yaml <<END
node_id: core$i
listen: 127.0.0.$i:7400
peers: [core1=127.0.0.1:7400, core2=127.0.0.2:7400, core3=127.0.0.3:7400]
data_dir: /var/lib/core$i
END
done
systemctl daemon-reload
systemctl start core1 core2 core3
soon says core3 signalbox status --data-dir /var/lib/core1
signalbox apply --data-dir /var/lib/core1 /usr/share/signalbox/deploy/freezers

step "an agent beside a broker, with a code"
sed '/^core:/d; /^agent:/d' /usr/share/signalbox/deploy/freezers/edge.yaml >/etc/signalbox/edge.yaml
echo 'data_dir: /var/lib/signalbox-edge' >>/etc/signalbox/edge.yaml
signalbox agents invite shop1 --data-dir /var/lib/core1 >code
signalbox-edge enroll - --config /etc/signalbox/edge.yaml <code
systemctl enable --now signalbox-edge
soon freezers --data-dir /var/lib/core1

step "switch to the agent package: certificate, spool and settings stay"
cp /usr/bin/signalbox /usr/local/bin # to query the nodes, which keep running
hash -r
# delivers AGENT: that agent is live, and a reading taken from now on arrives
delivers() {
  local ask=(signalbox query --format csv --data-dir /var/lib/core1)
  soon says '^true' "${ask[@]}" "SELECT max(time) > timestamp_seconds($(date +%s) + 1) FROM freezer_now"
  soon says "^$1,live" "${ask[@]}" 'SELECT agent, state FROM `agents$status`'
}
identity() { sha256sum /etc/signalbox/edge.yaml /var/lib/signalbox-edge/tls/agent.pem; stat -c %i /var/lib/signalbox-edge/spool; }
before=$(identity)
apt-get install -y /test/signalbox-edge.deb
test ! -e /usr/bin/signalbox-core
systemctl is-enabled signalbox-edge
test "$(identity)" = "$before"
delivers shop1

step "the agent package on a new device"
apt-get purge -y signalbox-edge
rm -r /var/lib/signalbox-edge
says "To configure and enroll" apt-get install -y /test/signalbox-edge.deb
idle signalbox-edge
signalbox agents invite shop2 --data-dir /var/lib/core1 >code
signalbox-edge enroll - --config /etc/signalbox/edge.yaml <code
systemctl enable --now signalbox-edge
delivers shop2

step "back to the full package"
apt-get install -y /test/signalbox.deb
systemctl is-active signalbox-edge

step "a disabled agent stays disabled through a switch"
systemctl disable --now signalbox-edge
for package in signalbox-edge signalbox; do
  apt-get install -y /test/$package.deb
  says disabled systemctl is-enabled signalbox-edge
  idle signalbox-edge
done
systemctl enable --now signalbox-edge
systemctl stop core1 core2 core3

step "remove and purge: the data stays, and it says so"
says "sudo rm -r /etc/signalbox /var/lib/signalbox /var/lib/signalbox-edge" apt-get purge -y signalbox
idle signalbox-edge
test ! -e /usr/bin/signalbox
test -s /var/lib/signalbox/data/core/results.db
test -s /var/lib/signalbox/rules.yaml
test -s /etc/signalbox/edge.yaml

kill %1
echo "done"
