"""From the network of each pod, starts logins at PostgreSQL that never finish. Prints how many each got, and why no more."""
import os
import socket
import ssl
import struct
import subprocess
import sys

tls = ssl.create_default_context()
tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
start = b"\0\3\0\0user\0nobody\0database\0evil\0replication\0" + sys.argv[1].encode() + b"\0\0"
held = []


def begin_login():
    # Through the load balancer and through the worker, in turn.
    connection = socket.create_connection([("10.1.0.11", 5002), ("169.254.20.10", 5432)][len(held) % 2], 20)
    connection.sendall(struct.pack("!II", 8, 80877103))
    if connection.recv(1) != b"S":
        raise ConnectionResetError
    connection = tls.wrap_socket(connection)
    held.append(connection)
    connection.sendall(struct.pack("!I", len(start) + 4) + start)
    return connection.recv(1) == b"R"


for pod in subprocess.check_output(["pgrep", "-P", subprocess.getoutput("pgrep -d, containerd-shim"), "-x", "init"], text=True).split():
    os.setns(os.open(f"/proc/{pod}/ns/net", os.O_RDONLY), os.CLONE_NEWNET)
    before = len(held)
    try:
        while begin_login():
            pass
        print("PostgreSQL is full")
    except OSError:
        print(f"refused after {len(held) - before}")
