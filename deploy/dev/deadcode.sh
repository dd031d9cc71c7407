#!/bin/bash
# deadcode.sh: fails if a function is unreachable from all programs. Tests do not count as callers, so code that only they
# need belongs in a _test.go file, or in .ci/testonly.txt.
set -euo pipefail
cd "$(dirname "$0")/../.."
found=$("${GO:-go}" run golang.org/x/tools/cmd/deadcode@v0.54.0 ./...)
if grep -v -E -f <(grep -v -e '^#' -e '^$' .ci/testonly.txt) <<<"$found" | grep .; then
  echo "deadcode.sh: delete these functions, or move them to the tests that call them" >&2
  exit 1
fi
