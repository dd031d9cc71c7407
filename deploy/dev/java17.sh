#!/bin/bash
# java17.sh: prints the home of Java 17, for the programs that do not run on the newest Java. It is Debian's if that is
# installed, and otherwise comes from conda-forge.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
for home in /usr/lib/jvm/java-17-openjdk-*; do
  [ ! -x "$home/bin/java" ] || { echo "$home"; exit; }
done
echo "$("$here/once.sh" java openjdk=17 "$here/conda.sh" openjdk=17)/env/lib/jvm"
