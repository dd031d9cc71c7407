#!/bin/bash
# venv.sh PACKAGE...: makes the folder where it runs a Python environment with these packages.
# PYTHON names the interpreter. By default it is the repository's, for which pyenv follows .python-version.
set -euo pipefail
"${PYTHON:-$(cd "$(dirname "$0")" && python3 -c 'import sys; print(sys.executable)')}" -m venv .
pip() { bin/pip -q --disable-pip-version-check install "$@"; }
# uv takes seconds where pip takes minutes, but does not know the mirror that a company sets for pip
{ pip uv && bin/uv -q pip install --no-cache --python bin/python "$@"; } || pip "$@"
