# The Debian package; release.sh fills TREE, ARCH and VERSION.
name: signalbox
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: Signalbox <signalbox@localhost>
license: Apache-2.0
description: |
  Live values, curves and alerts from the messages of your devices
  Signalbox reads what devices publish over MQTT, answers questions in SQL all
  the time, and sends alerts. It runs on one small computer or on three servers.
depends: [passwd]
suggests: [mosquitto]
conflicts: [signalbox-edge]
replaces: [signalbox-edge]
contents:
  - {src: "${TREE}/", dst: /, type: tree, expand: true}
deb: {compression: "gzip:5"} # 9 takes four times as long, for 1 % less
scripts:
  preinstall: preinst
  postinstall: postinst
  preremove: prerm
  postremove: postrm
