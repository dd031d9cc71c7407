#!/bin/bash
# kubernetes.sh: brings Helm, the Kubernetes control plane and Compose into the cache, and prints their folder.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
packages=(kubernetes-helm==4.2.0 kubernetes-server==1.34.3 kubernetes-client==1.34.3 etcd==3.4.16 docker-compose==5.5.1)
dir=$("$here/once.sh" kubernetes "${packages[*]}" "$here/conda.sh" "${packages[@]}")
echo "$dir/env/bin"
