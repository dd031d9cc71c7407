#!/bin/bash
# release.sh COMMIT PROGRAM...: builds programs of an earlier commit into the cache, once, and prints their folder.
# Builds run one at a time, so that a library that several releases use is compiled only once.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..

if [ "$1" = --build ]; then
  mkdir src
  git -C "$root" archive "$2" | tar x -C src
  programs=("${@:3}")
  CGO_ENABLED=0 GOGC=400 go build -C src -trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags '-s -w' \
    -o "$PWD/" "${programs[@]/#/./cmd/}"
  rm -rf src
  exit
fi

commit=$(git -C "$root" rev-parse --quiet --verify "$1^{commit}") || {
  echo "release.sh: $1 is not in the history of this clone; git fetch --unshallow gets it" >&2; exit 1; }
version="$commit ${*:2} $(go env GOVERSION GOARCH)"
exec "$here/once.sh" releases "$version" bash "$here/release.sh" --build "$commit" "${@:2}"
