"""An application that opens its database and its cache once, and never again.

Each POST uses both, and also writes through a new connection to the load balancers."""

import base64
import hashlib
import hmac
import http.server
import os
import socket
import ssl
import struct
import threading
import urllib.parse


class Database:
    """As much of PostgreSQL's protocol as it takes, because the image has no driver."""

    def __init__(self, variable):
        url = urllib.parse.urlsplit(os.environ[variable])
        plain = socket.create_connection((url.hostname, url.port))
        plain.sendall(struct.pack("!ii", 8, 80877103))
        assert plain.recv(1) == b"S"
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.socket = context.wrap_socket(plain)
        self.answers = self.socket.makefile("rb")

        self.send(b"", f"\0\3\0\0user\0{url.username}\0database\0{url.path[1:]}\0\0")
        self.wait_for(b"R")
        first = "n=,r=" + os.urandom(12).hex()
        self.send(b"p", f"SCRAM-SHA-256\0\0\0\0{len(first) + 3:c}n,,{first}")
        challenge = self.wait_for(b"R")[4:].decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        final = "c=biws,r=" + fields["r"]
        salted = hashlib.pbkdf2_hmac("sha256", url.password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key = hmac.digest(salted, b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
        self.send(b"p", f"{final},p={base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()}")
        self.wait_for(b"Z")

    def send(self, kind, text):
        self.socket.sendall(kind + struct.pack("!i", len(text) + 4) + text.encode())

    def wait_for(self, wanted):
        while True:
            kind, length = struct.unpack("!ci", self.answers.read(5))
            body = self.answers.read(length - 4)
            assert kind != b"E", body
            if kind == wanted:
                return body

    def run(self, sql):
        self.send(b"Q", sql + "\0")
        self.wait_for(b"Z")


def ask_cache(command):
    cache.write(command.encode() + b"\r\n")
    cache.flush()
    answer = cache.readline()
    assert answer[:1] in (b"+", b":"), answer


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self, status=200, text="ok"):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self):
        try:
            with turn:
                session.run("INSERT INTO visits DEFAULT VALUES")
                ask_cache("INCR visits")
            direct = Database("DIRECT_DATABASE_URL")
            direct.run("INSERT INTO visits DEFAULT VALUES")
            direct.send(b"X", "")
        except Exception as error:
            return self.do_GET(500, repr(error))
        self.do_GET()

    def log_message(self, *_):
        pass


turn = threading.Lock()
session = Database("DATABASE_URL")
session.run("CREATE TABLE IF NOT EXISTS visits (at timestamptz DEFAULT now())")
cache = socket.create_connection((os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"]))).makefile("rwb")
ask_cache("AUTH " + os.environ["REDIS_PASSWORD"])
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
