#!/usr/bin/env bash
# get-postgres.sh FOLDER: installs the newest PostgreSQL of conda-forge into FOLDER/postgres with micromamba, and the
# oldest supported one into FOLDER/postgres-13, where they are missing. Delete such a folder to get a later release.
set -euo pipefail
mkdir -p "$1"
folder=$(cd "$1" && pwd)
# An installation contains its own path, so it cannot be prepared elsewhere and then moved.
exec 9>"$folder/postgres.lock"
flock 9

# get NAME PACKAGE
get() {
  local prefix=$folder/$1
  [ ! -e "$prefix/installed" ] || return 0
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$2"
  "$prefix/bin/postgres" --version
  touch "$prefix/installed"
}

get postgres postgresql
get postgres-13 postgresql=13
