#!/bin/bash
# lint.sh [FILE...]: lints and type-checks Python that uses Spark. Without a file it only installs the tools.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
packages=(mypy==2.5.0 ruff==0.17.9)
tools=$("$here/once.sh" pylint "${packages[*]}" "$here/venv.sh" "${packages[@]}")
[ $# -gt 0 ] || exit 0
"$tools/bin/python" -m ruff check --quiet --no-cache --isolated --select E4,E7,E9,F,ANN "$@"
"$tools/bin/python" -m mypy --cache-dir "$tools/cache" --config-file "$here/spark/mypy.ini" \
  --python-executable "$("$here/spark/python.sh")" "$@"
