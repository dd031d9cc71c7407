#!/bin/bash
# run.sh [OPTION...] [QUERY...]: run.py with a Python that has DuckDB, and by default the programs in bin/.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
BIN=${BIN:-$here/../../../bin} exec "$("$here/../../dev/spark/python.sh")" -B "$here/run.py" "$@"
