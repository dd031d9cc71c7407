#!/bin/bash
# run.sh [OPTION...]: installs the peers, and starts run.py with a Python that has DuckDB, by default on the programs in bin/.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
"$here/../../dev/install.sh" -q breadth >&2
PATH=$PATH:/usr/sbin BIN=${BIN:-$here/../../../bin} exec "$("$here/../../dev/spark/python.sh")" -B "$here/run.py" "$@"
