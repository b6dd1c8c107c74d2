#!/usr/bin/env bash
# get-servers.sh FOLDER [COPIES]: unpacks Consul and etcd into FOLDER, where they are missing. Installs nothing.
# Packages that the mirror has dropped come from the URL in DEBIAN_ARCHIVE, or from the folder COPIES.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 copies=${2:-}
mkdir -p "$folder"
fresh=$(mktemp -d "$folder/new.XXXXXX")
trap 'rm -rf "$fresh"' EXIT

# unpack SUITE PACKAGE...
unpack() {
  local suite=$1 package
  shift
  "$here/get-deb.sh" "$suite" "$fresh/$suite" "$@" && return
  [ -n "${DEBIAN_ARCHIVE:-}" ] && DEBIAN_MIRROR=$DEBIAN_ARCHIVE "$here/get-deb.sh" "$suite" "$fresh/$suite" "$@" && return
  [ -d "$copies" ] || return
  for package in "$@"; do dpkg -x "$copies/${package}_"*.deb "$fresh/$suite" || return; done
}

# get SUITE PROGRAM PACKAGE...
get() {
  local suite=$1 program=$2
  shift 2
  [ ! -x "$folder/$suite/usr/bin/$program" ] || return 0
  if ! unpack "$suite" "$@"; then
    echo "Cannot fetch $program. If the mirror has dropped $suite, set DEBIAN_ARCHIVE to the URL of Debian's archive." >&2
    return 1
  fi
  # Another process may have been faster.
  mv -T "$fresh/$suite" "$folder/$suite" 2>/dev/null || [ -x "$folder/$suite/usr/bin/$program" ]
}

status=0
get bullseye consul consul || status=1
get trixie etcd etcd-server etcd-client || status=1
exit "$status"
