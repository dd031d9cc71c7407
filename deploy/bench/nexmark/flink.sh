#!/bin/bash
# flink.sh [OPTION...] [QUERY...]: flink.py with the libraries of Flink and Kafka, and by default the programs in bin/.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dev=$here/../../dev
package=apache-flink-libraries==2.3.0
environment=$("$dev/once.sh" flink $package "$dev/venv.sh" $package)

KAFKA_LIB=$("$dev/jars.sh" kafka)
CONNECTOR_LIB=$("$dev/jars.sh" flink-kafka)
JAVA_HOME=$("$dev/java17.sh")
export KAFKA_LIB CONNECTOR_LIB JAVA_HOME
BIN=${BIN:-$here/../../../bin} FLINK_LIB=$(echo "$environment"/lib/python*/site-packages/pyflink/lib) \
  exec "$("$dev/spark/python.sh")" -B "$here/flink.py" "$@"
