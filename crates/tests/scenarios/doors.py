"""Offers certificates to TCP ports, and prints `PORT NAME` for each that gets in; `PORT nobody` if none is needed.

    doors.py PLATFORM ADDRESS FOLDER PORT...    FOLDER has a file NAME with each certificate and its key
"""
import pathlib
import socket
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

platform, address, folder, *ports = sys.argv[1:]


def lists_files(file):
    """pgBackRest greets everybody, and checks certificates later."""
    options = {"": address, "-type": "tls", "-ca-file": "/etc/ennead/ca.pem", "-cert-file": file, "-key-file": file}
    options = [f"--repo1-host{name}={value}" for name, value in options.items()]
    command = ["pgbackrest", "--no-config", f"--stanza={platform}", *options, "--repo1-path=/usr", "repo-ls"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def reaches_postgres(port, context):
    """PostgreSQL does not answer HTTP, but it says whether it has TLS."""
    with context.wrap_socket(socket.create_connection((address, port), 10)) as connection:
        connection.sendall(bytes.fromhex("0000000804d2162f"))
        return connection.recv(1) == b"S"


def gets_in(port, context, file):
    try:
        if port == 5430:
            return reaches_postgres(port, context)
        with context.wrap_socket(socket.create_connection((address, port), 10)) as connection:
            connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: door\r\nConnection: close\r\n\r\n")
            try:
                answer = connection.recv(200)
            except TimeoutError:
                return True  # Another protocol, which waits for more.
            if b"pgBackRest" in answer:
                return file is not None and lists_files(file)
    except OSError:
        return False
    return answer != b"" and answer[9:12] not in (b"401", b"403")


def offering(file):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if file:
        context.load_cert_chain(file)
    return context


# Some ports never answer, so all attempts wait for their timeouts together.
contexts = {file: offering(file) for file in [None, *pathlib.Path(folder).iterdir()]}
with ThreadPoolExecutor(len(contexts) * len(ports)) as pool:
    attempts = {
        (port, file): pool.submit(gets_in, int(port), context, file)
        for file, context in contexts.items()
        for port in ports
    }

for (port, file), attempt in attempts.items():
    if attempt.result():
        print(port, file.stem if file else "nobody")
