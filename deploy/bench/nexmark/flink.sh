#!/bin/bash
# flink.sh [OPTION...] [QUERY...]: flink.py with Flink's libraries, and by default the programs in bin/.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dev=$here/../../dev
package=apache-flink-libraries==2.3.0
environment=$("$dev/once.sh" flink $package "$dev/venv.sh" $package)

JAVA_HOME=$("$dev/java17.sh")
export JAVA_HOME
BIN=${BIN:-$here/../../../bin} FLINK_LIB=$(echo "$environment"/lib/python*/site-packages/pyflink/lib) \
  exec "$("$dev/spark/python.sh")" -B "$here/flink.py" "$@"
