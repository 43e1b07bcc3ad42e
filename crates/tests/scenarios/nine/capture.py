"""Reads every packet of a node's private link until SIGTERM. Then prints their number, and the marks that they held.

Usage: capture.py MARK...
"""

import json
import signal
import socket
import subprocess
import sys

links = json.loads(subprocess.check_output(["ip", "-json", "address", "show", "to", "10.0.0.0/8"]))
(name,) = [link["ifname"] for link in links if link.get("ifname", "").startswith("en")]
EVERY_PROTOCOL = 3
capture = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(EVERY_PROTOCOL))
capture.bind((name, 0))
signal.signal(signal.SIGTERM, signal.default_int_handler)

packets = 0
seen: set[str] = set()
try:
    print("ready", flush=True)
    while True:
        packet = capture.recv(1 << 17)
        packets += 1
        seen.update(mark for mark in sys.argv[1:] if mark.encode() in packet)
except KeyboardInterrupt:
    print(json.dumps({"packets": packets, "seen": sorted(seen)}))
