"""Sends a burst of alerts through the real Alertmanager, with the platform's settings, and ends some while they are muted."""

import datetime
import http.server
import json
import os
import pathlib
import socket
import ssl
import subprocess
import threading
import time

from support import shell, wait_until

incidents, messages, refused = {}, [], []


class Receivers(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status = 200
        if self.path == "/eu":
            assert body["routing_key"] == "secret"
            if body["event_action"] == "trigger":
                incidents[body["dedup_key"]] = body["payload"]["summary"]
            else:
                incidents.pop(body["dedup_key"], None)
        # Source: docs.slack.dev/apis/web-api/rate-limits. One message a second, and short bursts.
        elif sum(time.monotonic() - at < 3 for at, _ in messages) >= 3:
            refused.append(body)
            status = 429
        else:
            messages.append((time.monotonic(), body["attachments"][0]["text"]))
        self.send_response(status)
        self.end_headers()
        self.wfile.write(b"ok")


def post(path, body):
    curl = "curl --silent --fail --retry 60 --retry-delay 1 --retry-connrefused --cacert /tmp/cert --json"
    subprocess.run([*curl.split(), json.dumps(body), f"https://127.0.0.1:9093/api/v2/{path}"], check=True)


def in_seconds(seconds):
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds)).isoformat()


def alert(name, /, lasts=3600, severity="critical", **labels):
    labels |= {"alertname": name, "severity": severity}
    return {"labels": labels, "annotations": {"summary": name}, "endsAt": in_seconds(lasts)}


shell("ip link set lo up")
shell(
    "openssl req -x509 -newkey ed25519 -nodes -subj /CN=here -addext subjectAltName=IP:127.0.0.1"
    " -addext basicConstraints=CA:false -keyout /tmp/key -out /tmp/cert"
)
threading.Thread(target=http.server.HTTPServer(("127.0.0.1", 8080), Receivers).serve_forever, daemon=True).start()
mail = socket.create_server(("127.0.0.1", 465))

(files,) = [
    it
    for it in json.loads(pathlib.Path("/srv/files.json").read_text()).values()
    if "/etc/prometheus/incidents.json" in it
]
settings = files["/etc/prometheus/alertmanager.yml"].replace("@{secret:alerts-pagerduty}", "secret")
pathlib.Path("/tmp/settings.yml").write_text(settings)
pathlib.Path("/tmp/web.yml").write_text("tls_server_config: {cert_file: /tmp/cert, key_file: /tmp/key}")
here = {"alerts_url": "https://127.0.0.1:9093/api/v2/alerts", "ca": "/tmp/cert", "identity": ["/tmp/cert", "/tmp/key"]}
daemon = json.loads(files["/etc/prometheus/incidents.json"]) | here | {"routing_key": "secret", "interval_s": 1}
pathlib.Path("/etc/prometheus/incidents.json").write_text(json.dumps(daemon))

arguments = "--config.file=/tmp/settings.yml --web.config.file=/tmp/web.yml --storage.path=/tmp/alerts --cluster.listen-address="
subprocess.Popen(["prometheus-alertmanager", *arguments.split()], env={**os.environ, "SSL_CERT_FILE": "/tmp/cert"})
subprocess.Popen(["ennead", "node", "incidents"])

muted = [("AppUnusable", {"app": "shop"}), ("ServiceDown", {"instance": "a", "name": "it's \"é\\"})]
burst = [alert(f"Burst{number}", severity="warning") for number in range(20)]
post("alerts", [{"labels": {"alertname": "Heartbeat"}}, *burst, *(alert(name, **labels) for name, labels in muted)])
wait_until("both alerts page", lambda: len(incidents) == 2)
wait_until("Slack has all alerts", lambda: all(f"Burst{number}." in str(messages) for number in range(20)))
assert not refused

# Source: notify/email/email.go. On this port, TLS comes first, and no STARTTLS follows.
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/tmp/cert", "/tmp/key")
client = tls.wrap_socket(mail.accept()[0], server_side=True)
for answer, command in [(b"220 mail\r\n", b"EHLO"), (b"250 mail\r\n", b"MAIL FROM")]:
    client.sendall(answer)
    assert client.recv(4096).startswith(command)

# Source: `MuteStage` in notify/notify.go. One alert is inhibited, the other silenced.
post("alerts", [alert("AppDown", app="shop")])
matchers = [{"name": "instance", "value": "a", "isRegex": False}]
post(
    "silences",
    {"matchers": matchers, "startsAt": in_seconds(0), "endsAt": in_seconds(3600), "createdBy": "a", "comment": ""},
)
post("alerts", [alert(name, lasts=1, **labels) for name, labels in muted])
wait_until(
    "only the alert that fires has an incident", lambda: [it.split()[-1] for it in incidents.values()] == ["AppDown"]
)
