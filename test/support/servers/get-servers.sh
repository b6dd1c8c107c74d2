#!/usr/bin/env bash
# get-servers.sh FOLDER [COPIES]: unpacks Consul and etcd into FOLDER, where they are missing. Installs nothing.
# COPIES: a folder with packages, for those that the mirror has no more.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 copies=${2:-}
mkdir -p "$folder"
fresh=$(mktemp -d "$folder/new.XXXXXX")
trap 'rm -rf "$fresh"' EXIT

# get SUITE PROGRAM PACKAGE...
get() {
  local suite=$1 program=$2 package
  shift 2
  [ ! -x "$folder/$suite/usr/bin/$program" ] || return 0
  if ! "$here/get-deb.sh" "$suite" "$fresh/$suite" "$@"; then
    for package in "$@"; do dpkg -x "$copies/${package}_"*.deb "$fresh/$suite"; done
  fi
  # Another process may have been faster.
  mv -T "$fresh/$suite" "$folder/$suite" 2>/dev/null || [ -x "$folder/$suite/usr/bin/$program" ]
}

get bullseye consul consul
get trixie etcd etcd-server etcd-client
