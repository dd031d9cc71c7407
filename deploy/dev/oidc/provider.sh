#!/bin/bash
# provider.sh [PORT REDIRECT_URI]: runs an OpenID Connect provider on loopback. Without arguments it only installs it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
package=oidc-provider@9.17.0
dir=$("$here/../once.sh" oidc $package npm install --prefix . --loglevel error --no-audit --no-fund --ignore-scripts $package)
[ $# -gt 0 ] || exit 0
exec node "$here/provider.mjs" "$dir/node_modules/oidc-provider/lib/index.js" "$@"
