#!/bin/bash
# servers.sh: brings servers for people into the cache and prints the folder they are in: Synapse (Matrix), a mail server for Python, and
# ntfy where micromamba is there to install it. Quick when they are there.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
python=(matrix-synapse==1.167.1 aiosmtpd==1.4.6)
ntfy=ntfy==2.21.0
conda=$(command -v micromamba || true)
# shellcheck disable=SC2016
exec "$here/once.sh" people "${python[*]} ${conda:+$ntfy}" \
  bash -c '"$1/venv.sh" "${@:4}" && { [ -z "$2" ] || "$2" create -y -q -p "$PWD/ntfy" -c conda-forge "$3"; }' install "$here" "$conda" "$ntfy" "${python[@]}"
