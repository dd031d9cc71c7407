#!/bin/bash
# Builds what people install, into dist/: the same commit gives the same bytes, wherever it is built.
#   release.sh VERSION            everything
#   release.sh VERSION amd64      only the packages, the archives and the image of one kind of machine (amd64, arm64, armhf)
set -euo pipefail
cd "$(dirname "$0")/../.."
version=${1#v}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9] ]] || { echo "release.sh: \"$version\" is not a version. Type for example: make release VERSION=0.10.0" >&2; exit 2; }
epoch=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH=$epoch VERSION=$version LC_ALL=C TZ=UTC
umask 022
out=$PWD/dist
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
rm -f "$out"/*

# pack FILE FOLDER [OPTIONS OF TAR]: names in order, one time, no owner of this machine
pack() { tar --sort=name --mtime="@$epoch" --owner=0 --group=0 --numeric-owner --format=gnu "${@:3}" -cf "$1" -C "$2" .; }

(cd deploy/package/image && go build -o "$work/image" .)

# package NAME ARCH TREE: an archive of TREE/local, and a Debian package of TREE/root
package() {
  pack - "$3/local/usr/local" | gzip -n >"$out/$1_${version}_linux_$2.tar.gz"
  find "$3/root" -exec touch -hd "@$epoch" {} +
  (cd deploy/package && ARCH=$2 TREE=$3/root go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3 package \
    --config "nfpm${1#signalbox}.yaml" --packager deb --target "$out/$1_${version}_$2.deb" >/dev/null)
}

# linux ARCH GOARCH: one kind of machine
linux() {
  local tree=$work/$1 name=signalbox_${version}_$1
  make -s build VERSION="$version" GOOS=linux GOARCH="$2" GOARM=7 BIN="$tree/bin"
  make -s install-files BIN="$tree/bin" DESTDIR="$tree/local" PREFIX=/usr/local
  make -s install-files BIN="$tree/bin" DESTDIR="$tree/root" PREFIX=/usr
  package signalbox "$1" "$tree"
  mkdir "$tree/edge"
  (cd "$tree" && cp --parents -pR {local/usr/local,root/usr}/{bin/signalbox-edge,lib/systemd/system/signalbox-edge.service} \
    {local/usr/local,root/usr}/share/signalbox edge)
  package signalbox-edge "$1" "$tree/edge"
  go run ./deploy/package/roots "$tree"/root/etc/ssl/{certs/ca-certificates.crt,cert.pem} # as in the Dockerfile
  mkdir -m 1777 "$tree/root/tmp"
  install -d "$tree/data/var/lib/signalbox"
  pack "$tree/layer" "$tree/root"
  pack "$tree/data.tar" "$tree/data/var/lib" --owner=65532 --group=65532 --transform 's|^\.|./var/lib|'
  tar --concatenate -f "$tree/layer" "$tree/data.tar"
  "$work/image" "$tree/layer" "$2" "signalbox:$version" "$out/${name}_image.tar"
}

case ${2:-all} in
  all)
    linux amd64 amd64
    linux arm64 arm64
    linux armhf arm
    for t in darwin/arm64 darwin/amd64 windows/amd64; do # the operator's tool
      make -s build VERSION="$version" BINS=signalbox GOOS="${t%/*}" GOARCH="${t#*/}" BIN="$work/$t"
      suffix=; [ "${t%/*}" != windows ] || suffix=.exe
      cp "$work/$t/signalbox$suffix" "$out/signalbox_${version}_${t/\//_}$suffix"
    done
    # it names the bytes of the tool itself
    go run -trimpath github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 mod -json -licenses -type application -noserial -notimestamp -output "$out/signalbox_${version}_sbom.cdx.json" .
    ;;
  armhf) linux armhf arm ;;
  *) linux "$2" "$2" ;;
esac
(cd "$out" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS)
ls -l "$out"
