"""Lets the real Alertmanager log in to an SMTP server, with the platform's settings and an awkward password."""
import base64
import os
import socket
import ssl
import subprocess

from support import shell

PASSWORD = "SG.a+b/c= 'd\" #é\\{{ e }}"
SECRETS = {"alerts-webhook": "12:a@b/c.d~e?f=g%3D&h,i;j!*+", "alerts-slack": "B0/x", "alerts-pagerduty": "0123abcd"}


def exchange(connection, answer):
    connection.sendall(answer.encode() + b"\r\n")
    return connection.recv(4096)


shell("ip link set lo up")
shell("openssl req -x509 -newkey ed25519 -nodes -subj /CN=mail -addext subjectAltName=IP:127.0.0.1 -keyout /tmp/key -out /tmp/cert")
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/tmp/cert", "/tmp/key")
server = socket.create_server(("127.0.0.1", 587))
server.settimeout(300)

with open("/srv/every-receiver.snap") as snapshot:
    settings = "route:" + snapshot.read().split("\nroute:", 1)[1]
settings = settings.replace("mail.example.com", "127.0.0.1").replace("example.com/no-scheme", "http://127.0.0.1:1")
for name, value in SECRETS.items():
    settings = settings.replace(f"@{{secret:{name}}}", value)
for path, content in [("/tmp/settings.yml", settings), ("/etc/prometheus/alerts-email.password", PASSWORD)]:
    with open(path, "w", encoding="utf-8") as file:
        file.write(content)

arguments = ["--config.file=/tmp/settings.yml", "--storage.path=/tmp/alerts", "--cluster.listen-address="]
subprocess.Popen(["prometheus-alertmanager", *arguments], env={**os.environ, "SSL_CERT_FILE": "/tmp/cert"})
shell("""curl --fail --retry 60 --retry-delay 1 --retry-connrefused --json '[{"labels": {"alertname": "Test", "severity": "critical"}, "annotations": {"summary": "db-1 is full"}}]' 127.0.0.1:9093/api/v2/alerts""")

client, _ = server.accept()
assert exchange(client, "220 mail") == b"EHLO example.com\r\n"
assert exchange(client, "250-mail\r\n250 STARTTLS").startswith(b"STARTTLS")
client.sendall(b"220 go on\r\n")
client = tls.wrap_socket(client, server_side=True)
client.recv(4096)
login = exchange(client, "250-mail\r\n250 AUTH PLAIN").split()[2]
assert base64.b64decode(login).decode() == f"\0alerts\0{PASSWORD}", base64.b64decode(login)
for answer in ["235 ok", "250 sender", "250 recipient"]:
    exchange(client, answer)
mail = exchange(client, "354 go on")
while not mail.endswith(b"\r\n.\r\n"):
    mail += client.recv(4096)
assert b"Subject: [shop] db-1 is full\r\n" in mail, mail[:600]
