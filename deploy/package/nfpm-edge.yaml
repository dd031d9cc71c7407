# The Debian package with only the agent; release.sh fills TREE, ARCH and VERSION.
name: signalbox-edge
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: Signalbox <signalbox@localhost>
license: Apache-2.0
description: |
  Signalbox edge agent
  Reads device messages from MQTT, spools them on disk and delivers them to a
  Signalbox cluster.
depends: [passwd]
suggests: [mosquitto]
conflicts: [signalbox]
replaces: [signalbox]
contents:
  - {src: "${TREE}/", dst: /, type: tree, expand: true}
deb: {compression: xz} # it travels over mobile links
scripts:
  preinstall: preinst
  postinstall: postinst
  preremove: prerm
  postremove: postrm
