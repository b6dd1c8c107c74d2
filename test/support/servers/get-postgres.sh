#!/usr/bin/env bash
# get-postgres.sh FOLDER: installs the newest PostgreSQL of conda-forge into FOLDER/postgres with micromamba, if it is
# missing there. Delete that folder to get a later release.
set -euo pipefail
mkdir -p "$1"
prefix=$(cd "$1" && pwd)/postgres
# An installation contains its own path, so it cannot be prepared elsewhere and then moved.
exec 9>"$prefix.lock"
flock 9
[ ! -e "$prefix/installed" ] || exit 0
rm -rf "$prefix"
micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge postgresql
"$prefix/bin/postgres" --version
touch "$prefix/installed"
