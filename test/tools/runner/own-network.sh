#!/bin/sh
# Runs $TEST_NODE with these arguments in a new network namespace, which ends with its last process.
# Like an ordinary host, the namespace has loopback and one interface. That interface leads nowhere.
set -e

if [ "$1" != --inside ]; then
  [ "$(id -u)" != 0 ] || exec unshare --net "$0" --inside "$@"
  exec unshare --user --map-current-user --keep-caps --net "$0" --inside "$@"
fi
shift

ip -batch - <<END
link set lo up
link add test0 type veth peer name test1
addr add 192.168.255.1/30 dev test0
END
# A generated IPv6 address would be unusable during the check for duplicates.
[ ! -e /proc/net/if_inet6 ] || ip -force -batch - 2>/dev/null <<END || true
link set test0 addrgenmode none
link set test1 addrgenmode none
addr add fe80::1/64 dev test0 nodad
END
ip -batch - <<END
link set test1 up
link set test0 up
END

[ "$(id -u)" != 0 ] || exec "$TEST_NODE" "$@"
# With the capabilities of the user namespace, a test could write to a read-only file.
exec setpriv --inh-caps=-all --ambient-caps=-all "$TEST_NODE" "$@"
