#!/bin/bash
# superset.sh: brings Apache Superset into the cache, with a user admin whose password is admin. Quick when it is there.
# superset.sh run DIR PORT: runs it on 127.0.0.1 until it is ended. What it writes goes to DIR.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export SUPERSET_CONFIG_PATH=$here/superset_config.py FLASK_APP="superset.app:create_app()"
install() {
  # Superset needs a Python as old as Debian's.
  PYTHON=/usr/bin/python3 "$here/../venv.sh" --no-deps -r "$here/requirements.txt"
  SUPERSET_HOME=$PWD bin/python "$here/prepare.py" >log 2>&1 || { tail -n 20 log >&2; exit 1; }
}
case ${1:-} in
install) install;;
run)
  dir=$("$0")
  cp "$dir/superset.db" "$2"
  cd "$2"
  export SUPERSET_HOME=$2
  exec "$dir/bin/superset" run -h 127.0.0.1 -p "$3" --with-threads >"$2/stdout.log" 2>&1;;
*) exec "$here/../once.sh" superset "$(cat "$here"/*.txt "$here"/*.py)" "$here/superset.sh" install;;
esac
