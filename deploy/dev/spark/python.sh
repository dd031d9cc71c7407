#!/bin/bash
# python.sh: brings Apache Spark, DuckDB and pandas into the cache and prints the Python that has them. Quick when they are there.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
packages=(pyspark==4.3.0 duckdb==2.0.1 pandas==3.1.2 pyarrow==27.0.0)
echo "$("$here/once.sh" spark "${packages[*]}" "$here/venv.sh" "${packages[@]}")/bin/python"
