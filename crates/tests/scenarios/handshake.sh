#!/bin/sh
# Prints "yes" if the peer in a WireGuard configuration agrees to a handshake within 15 seconds.
#   handshake.sh ENNEAD CONFIGURATION
# The interface gets neither an address nor a route, so this machine's network stays as it is.
set -eu
tunnel=thief$$
"$1" node tunnel $tunnel > /dev/null 2>&1 &
trap 'kill $! 2> /dev/null || true; wait' EXIT
timeout 60 sh -c "until wg show $tunnel > /dev/null 2>&1; do sleep 0.05; done"
sed '/^ListenPort/d; s/^PersistentKeepalive.*/PersistentKeepalive = 1/' "$2" | wg setconf $tunnel /dev/stdin

answered="wg show $tunnel latest-handshakes | cut -f2 | grep -qvx 0"
if timeout 15 sh -c "until $answered; do sleep 0.2; done"; then echo yes; fi
