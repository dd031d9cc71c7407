#!/bin/bash
# clients.sh: brings clients of PostgreSQL for Python and Node into the cache and prints the folder they are in. Quick when they are there.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
python=(psycopg2-binary==2.9.13 'psycopg[binary]==3.3.11' asyncpg==0.32.0 SQLAlchemy==2.1.11
  adbc-driver-postgresql==1.13.0 connectorx==0.4.6 polars==2.2.0 pyarrow==27.0.0)
node=(pg@8.23.1)
# shellcheck disable=SC2016
exec "$here/once.sh" postgres-clients "${python[*]} ${node[*]}" \
  bash -c '"$1/venv.sh" "${@:3}" && npm install --silent --no-audit --no-fund "$2"' install "$here" "${node[@]}" "${python[@]}"
