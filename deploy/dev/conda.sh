#!/bin/bash
# conda.sh PACKAGE...: installs packages of conda-forge in the folder env below the one where it runs.
set -euo pipefail
if command -v micromamba >/dev/null; then
  exec micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge "$@"
fi
# Debian has no conda client. rattler is the conda project's own, as a Python library.
"$(dirname "$0")/venv.sh" py-rattler==0.30.2
bin/python - "$@" <<'END'
import asyncio
import os
import sys

import rattler


async def main():
    records = await rattler.solve(["conda-forge"], sys.argv[1:], virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, os.path.abspath("env"), show_progress=False)


asyncio.run(main())
END
