#!/bin/bash
# cqlsh.sh [ARGUMENT...]: runs Cassandra's CQL shell, which is installed into the cache on first use.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
package=cqlsh==6.2.2
venv=$("$here/once.sh" cqlsh $package "$here/venv.sh" $package)
exec "$venv/bin/cqlsh" "$@"
