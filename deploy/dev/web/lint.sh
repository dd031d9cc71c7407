#!/bin/bash
# lint.sh [FILE...]: lints JavaScript of the web UI, and type-checks the files that start with "// @ts-check".
# Without a file it only installs the tools.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
packages=(eslint@10.17.0 @eslint/js@10.0.1 globals@17.16.0 typescript@7.1.2)
modules=$("$here/../once.sh" jslint "${packages[*]}" \
  npm install --prefix . --loglevel error --no-audit --no-fund --ignore-scripts "${packages[@]}")/node_modules
[ $# -gt 0 ] || exit 0
NODE_PATH=$modules "$modules/.bin/eslint" --config "$here/eslint.config.cjs" --max-warnings 0 "$@"
"$modules/.bin/tsc" --allowJs --strict false --noEmit --skipLibCheck --target es2024 --module es2022 "$@"
