# Tries to log in with each line of `tries`, which is ROLE:PASSWORD. Uses SCRAM, also with an empty password, which psql
# never sends. Prints the roles that could log in.
import base64, hashlib, hmac, os, socket, ssl, struct


def message(connection, kind, body):
    connection.sendall(kind + struct.pack("!i", len(body) + 4) + body)


def answer(connection):
    def read(length):
        data = b""
        while len(data) < length:
            part = connection.recv(length - len(data))
            if not part:
                raise ConnectionError("closed")
            data += part
        return data

    kind, length = struct.unpack("!ci", read(5))
    return kind, read(length - 4)


def proof(password, first, server_first, final):
    fields = dict(field.split("=", 1) for field in server_first.split(","))
    digest = lambda key, text: hmac.new(key, text.encode(), hashlib.sha256).digest()
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
    client = digest(salted, "Client Key")
    signature = digest(hashlib.sha256(client).digest(), ",".join([first, server_first, final]))
    return base64.b64encode(bytes(a ^ b for a, b in zip(client, signature))).decode()


def enters(port, role, password):
    plain = socket.create_connection(("127.0.0.1", port), timeout=20)
    plain.sendall(struct.pack("!ii", 8, 80877103))
    if plain.recv(1) != b"S":
        raise ConnectionError("no TLS")
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = context.wrap_socket(plain)
    start = b"".join(part.encode() + b"\0" for part in ["user", role, "database", "reports"]) + b"\0"
    connection.sendall(struct.pack("!ii", len(start) + 8, 196608) + start)
    kind, body = answer(connection)
    if kind != b"R" or body[:4] != struct.pack("!i", 10):
        return kind == b"R" and body[:4] == struct.pack("!i", 0)
    nonce = base64.b64encode(os.urandom(18)).decode()
    first = "n=,r=" + nonce
    text = ("n,," + first).encode()
    message(connection, b"p", b"SCRAM-SHA-256\0" + struct.pack("!i", len(text)) + text)
    kind, body = answer(connection)
    if kind != b"R":
        return False
    server_first = body[4:].decode()
    final = "c=biws,r=" + dict(field.split("=", 1) for field in server_first.split(","))["r"]
    message(connection, b"p", (final + ",p=" + proof(password, first, server_first, final)).encode())
    return answer(connection)[0] == b"R"


def main(tries):
    for port in [5000, 6432, 5432]:
        for line in tries.split():
            role, _, password = line.partition(":")
            if enters(port, role, password):
                print(role, "at", port)
