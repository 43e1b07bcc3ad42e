"""Sends "packet too big" from the internet to a load balancer, and prints which ones pass its firewall.

Needs a network namespace of its own. The argument is the template of the rules.
"""
import pathlib
import select
import socket
import struct
import subprocess
import sys


def checksum(data):
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    return 0xFFFF - total % 0xFFFF


def too_big(protocol, source, port):
    addresses = socket.inet_aton(source) + socket.inet_aton("127.0.0.1")
    quoted = struct.pack("!BBHIBBH", 0x45, 0, 1500, 0, 64, protocol, 0) + addresses + struct.pack("!HHI", port, 5555, 1)
    rest = struct.pack("!I", 1400) + quoted
    return struct.pack("!BBH", 3, 4, checksum(b"\x03\x04" + rest)) + rest


template = pathlib.Path(sys.argv[1]).read_text().replace("{{ public_ports }}", "80, 443")
lines = [line for line in template.splitlines() if "frag-needed" in line or "ct state vmap" in line]
rules = "table inet t {\nchain input {\ntype filter hook input priority 0\n" + "\n".join(lines) + "\n}\n}\n"
subprocess.run("ip link set lo name eth0 && ip link set eth0 up && nft -f -", shell=True, input=rules, text=True, check=True)

# A tracked flow, like that of a tunnel.
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as tunnel:
    peer.bind(("127.0.0.1", 5555))
    tunnel.bind(("127.0.0.1", 51820))
    tunnel.sendto(b"x", ("127.0.0.1", 5555))

with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as raw:
    for name, protocol, source, port in [
        ("https", socket.IPPROTO_TCP, "127.0.0.1", 443),
        ("database", socket.IPPROTO_TCP, "10.0.0.1", 5432),
        ("tunnel", socket.IPPROTO_UDP, "127.0.0.1", 51820),
        ("echo", socket.IPPROTO_ICMP, "10.0.0.1", 443),
    ]:
        raw.sendto(too_big(protocol, source, port), ("127.0.0.1", 0))
        if select.select([raw], [], [], 0.2)[0]:
            raw.recv(100)
            print(name)
