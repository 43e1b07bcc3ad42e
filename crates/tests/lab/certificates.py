# Makes `ennead node entry` order certificates, with a real HAProxy, etcd and ACME authority (pebble), and a minimal DNS
# server and cloud.
import base64, json, os, socket, ssl, struct, subprocess, threading, time, urllib.request
from functools import partial

from support import wait_until
from visitors import BALANCER, Application, Server, begin, write_files

HERE, ELSEWHERE = "127.0.0.1", "127.0.0.2"
ADDRESSES = {"shop.example.com": [HERE], "moved.example.com": [HERE, ELSEWHERE], "example.org": [HERE]}
ADDRESSES |= {"www.example.org": [HERE], "proxied.example.org": [ELSEWHERE], "new.example.org": [HERE]}
# The zone's name servers, and how many seconds each lags. The authority asks the slowest.
NAME_SERVERS = {"127.0.1.1": 0, "127.0.1.2": 6, "127.0.1.3": 3}
SLOWEST = max(NAME_SERVERS, key=NAME_SERVERS.get)
ADDRESSES |= {f"ns{address[-1]}.example.net": [address] for address in NAME_SERVERS}
# For each name, its texts and when they were set.
TEXTS = {}
ZONE = {
    "id": 7, "name": "example.org", "mode": "primary", "status": "ok", "ttl": 60, "record_count": 1, "labels": {},
    "protection": {"delete": False}, "registrar": "other", "created": "2026-01-01T00:00:00Z",
    "authoritative_nameservers": {"assigned": [f"ns{address[-1]}.example.net." for address in NAME_SERVERS]},
}
ACTION = {
    "id": 1, "command": "change", "status": "success", "progress": 100, "started": "2026-01-01T00:00:00Z",
    "finished": "2026-01-01T00:00:00Z", "resources": [], "error": None,
}
ENTRY = """format_version = 1
node = "west-1"
server = 1
interface = "lo"
[cloud]
endpoint = "http://127.0.0.1:8000/v1"
token = "/srv/token"
[etcd]
endpoints = ["https://127.0.0.1:2379"]
ca = "/srv/ca.pem"
cert = "/srv/leaf.pem"
key = "/srv/leaf.key"
lease_s = 10
[acme]
directory = "https://127.0.0.1:14001/dir"
contact = "ops@example.com"
folder = "/etc/haproxy/certificates"
socket = "/run/haproxy-public/admin.sock"
pace = { check_s = 1, retry_s = 6 }
"""
NAMES = ["www.example.org", "shop.example.com", "moved.example.com", "*.example.org", "example.org", "*.example.com",
    "proxied.example.org", "new.example.org", "*.example.net"]
ETCDCTL = "etcdctl --endpoints https://127.0.0.1:2379 --cacert /srv/ca.pem --cert /srv/leaf.pem --key /srv/leaf.key".split()
PEBBLE = {
    "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "certificate": "/srv/leaf.pem",
    "privateKey": "/srv/leaf.key", "httpPort": 80, "tlsPort": 443, "retryAfter": {"authz": 1, "order": 1},
    "certificateValidityPeriod": 7776000,
}
KEYS = """set -e; cd /srv; new="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
openssl req -x509 $new -keyout ca.key -out ca.pem -days 30 -subj /CN=CA -addext keyUsage=keyCertSign
openssl req -new $new -keyout leaf.key -out leaf.csr -subj /CN=leaf
printf 'subjectAltName=IP:127.0.0.1\\nbasicConstraints=CA:false\\nextendedKeyUsage=serverAuth,clientAuth' > leaf.ext
openssl x509 -req -in leaf.csr -CA ca.pem -CAkey ca.key -days 30 -extfile leaf.ext -out leaf.pem"""
wait_until = partial(wait_until, seconds=300, pause=0.5, explain=lambda: f"{status()}\n{open('/srv/log').read()[-5000:]}")


def serve_names(address, lag):
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((address, 53))
    while True:
        query, client = server.recvfrom(600)
        at, labels = 12, []
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += length + 1
        kind, name = struct.unpack("!H", query[at + 1 : at + 3])[0], ".".join(labels)
        values, since = TEXTS.get(name, ([], 0))
        texts = [bytes([len(text)]) + text.encode() for text in values if time.monotonic() >= since + lag]
        addresses = [] if (name, address) == ("new.example.org", SLOWEST) else ADDRESSES.get(name, [])
        servers = [b"\3ns1\7example\3net\0"] if name == ZONE["name"] else []
        found = {1: [socket.inet_aton(it) for it in addresses], 2: servers, 16: texts}.get(kind, [])
        answers = b"".join(b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 1, len(data)) + data for data in found)
        server.sendto(query[:2] + struct.pack("!HHHHH", 0x8580, 1, len(found), 0, 0) + query[12 : at + 5] + answers, client)


class Cloud(Application):
    def do_GET(self):
        self.answer({"zones": [ZONE, {**ZONE, "id": 8, "name": "example.net"}], "meta": {"pagination": {"page": 1, "per_page": 50, "previous_page": None, "next_page": None, "last_page": 1, "total_entries": 1}}})

    def do_POST(self):
        records = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["records"]
        name = self.path.split("/")[5] + ".example.org"
        values = [it["value"].strip('"') for it in records] if self.path.endswith("add_records") else []
        TEXTS[name] = values, time.monotonic()
        self.answer({"action": ACTION})


class Advice(Application):
    """Adds renewal information (RFC 9773) to the authority, which is too old for that. A revocation puts the window into the past."""
    revoked = set()

    def do_GET(self):
        if self.path == "/dir":
            directory = json.load(urllib.request.urlopen("https://127.0.0.1:14000/dir", context=ssl.create_default_context(cafile="/srv/ca.pem")))
            return self.answer({**directory, "renewalInfo": "https://127.0.0.1:14001/advice"})
        serial = int.from_bytes(base64.urlsafe_b64decode(self.path.rpartition(".")[2] + "=="))
        year = 2020 if serial in self.revoked else 2100
        self.answer({"suggestedWindow": {"start": f"{year}-01-01T00:00:00Z", "end": f"{year}-01-02T00:00:00Z"}})

    def end_headers(self):
        self.send_header("Retry-After", "1")
        super().end_headers()


def status():
    try:
        return json.load(open("/run/ennead/entry.json"))
    except (OSError, ValueError):
        return {"life_left": {}, "failed_orders": {}}


def served(name):
    """Returns the certificate that HAProxy presents. Fails unless the authority has issued it for this name."""
    root = urllib.request.urlopen("https://127.0.0.1:15000/roots/0", context=ssl.create_default_context(cafile="/srv/ca.pem"))
    context = ssl.create_default_context(cadata=root.read().decode())
    with context.wrap_socket(socket.create_connection((BALANCER, 443)), server_hostname=name) as connection:
        return connection.getpeercert()


def served_names(name):
    return [value for _, value in served(name)["subjectAltName"]]


def want(names):
    os.makedirs("/etc/ennead/entry", exist_ok=True)
    open("/etc/ennead/entry/names.json", "w").write(json.dumps(names))


write_files(1)
config = open("/etc/haproxy/public.cfg").read()
# Another web server uses the same port at another address.
open("/etc/haproxy/public.cfg", "w").write(config.replace("bind :80", f"bind {HERE}:80,{BALANCER}:80"))
subprocess.run(["sh", "-c", KEYS], check=True, capture_output=True)
os.umask(0o077)
for path, text in {"token": "t" * 64, "entry.toml": ENTRY, "pebble.json": json.dumps({"pebble": PEBBLE})}.items():
    open(f"/srv/{path}", "w").write(text)
for path, text in {"resolv.conf": "nameserver 127.0.0.1\n", "nsswitch.conf": "hosts: files dns\n"}.items():
    if os.path.lexists(f"/etc/{path}"):
        os.remove(f"/etc/{path}")
    open(f"/etc/{path}", "w").write(text)
os.makedirs("/run/ennead", exist_ok=True)
want(NAMES)
log = begin()
for name_server in {HERE: 0, **NAME_SERVERS}.items():
    threading.Thread(target=serve_names, args=name_server, daemon=True).start()
for address, application in [(("127.0.0.1", 8000), Cloud), ((ELSEWHERE, 80), Application)]:
    threading.Thread(target=Server(address, application).serve_forever, daemon=True).start()
advice, tls = Server((HERE, 14001), Advice), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/srv/leaf.pem", "/srv/leaf.key")
advice.socket = tls.wrap_socket(advice.socket, server_side=True)
threading.Thread(target=advice.serve_forever, daemon=True).start()
etcd = "etcd --data-dir /srv/etcd --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 --cert-file /srv/leaf.pem --key-file /srv/leaf.key --trusted-ca-file /srv/ca.pem --client-cert-auth --log-level error"
# By default, pebble rejects one good nonce in twenty at random. Three in a row delay an order by 15 minutes.
environment = {**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "SSL_CERT_FILE": "/srv/ca.pem"}
start = lambda program: subprocess.Popen(program.split(), env=environment, stdout=open("/srv/log", "a"), stderr=subprocess.STDOUT)
start(etcd)
start(f"pebble -config /srv/pebble.json -dnsserver {SLOWEST}:53")
# An order that fails is repeated only after 15 minutes.
wait_until("the authority listens", lambda: socket.socket().connect_ex((HERE, 14000)) == 0)
start("ennead node entry --config /srv/entry.toml")
by_dns = {"*.example.org", "proxied.example.org", "new.example.org"}
issued = {"shop.example.com", "www.example.org", "example.org", *by_dns}
refused = lambda: {name: why for name, why in status()["failed_orders"].items() if name in issued}
wait_until("the names get certificates", lambda: status()["life_left"].keys() == issued or refused())
assert not refused(), refused()
assert TEXTS.keys() == {"_acme-challenge." + name.removeprefix("*.") for name in by_dns}, TEXTS
for name, certificate in [("ann.example.org", "*.example.org"), ("www.example.org", "www.example.org"), ("example.org", "example.org")]:
    assert served_names(name) == [certificate], (name, served_names(name))
wait_until("a wildcard without its zone is reported", lambda: "needs its DNS zone" in status()["failed_orders"].get("*.example.com", ""))
wait_until("a zone that is not delegated gets no order", lambda: "and delegated" in status()["failed_orders"].get("*.example.net", ""))
wait_until("a name that also points elsewhere is reported", lambda: f"does not point to this platform: {ELSEWHERE}" in str(status()["failed_orders"]))
ADDRESSES["moved.example.com"] = [HERE]
wait_until("it gets its certificate after its DNS record was corrected", lambda: len(status()["life_left"]) == len(issued) + 1)

revoked, other = (served(name)["serialNumber"] for name in ["shop.example.com", "www.example.org"])
Advice.revoked.add(int(revoked, 16))
wait_until("a revoked certificate is replaced", lambda: served("shop.example.com")["serialNumber"] != revoked)
assert served("www.example.org")["serialNumber"] == other
assert "prime256v1" in subprocess.check_output("openssl x509 -text -in /etc/haproxy/certificates/shop.example.com.pem".split(), text=True)

# A lockout. Two names are enough: one for each kind of proof.
want(["shop.example.com", "*.example.org"])
serials = lambda: {served(name)["serialNumber"] for name in ["shop.example.com", "ann.example.org"]}
answer = lambda: urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{HERE}/.well-known/acme-challenge/token").read()
replace = lambda: subprocess.run("ennead node entry --config /srv/entry.toml --replace-account".split(), env=environment, check=True)
stolen = subprocess.check_output([*ETCDCTL, "get", "--print-value-only", "/ennead/entry/account"])
old_serials, old_answer = serials(), answer()
replace()
wait_until("all certificates are ordered again", lambda: not serials() & old_serials)
assert answer() != old_answer, "challenges are still answered for the old account"
subprocess.check_output([*ETCDCTL, "put", "/ennead/entry/account", stolen])
wait_until("the old account gets no certificate", lambda: "deactivated" in str(status()["failed_orders"]))
assert b"deactivated" in subprocess.check_output([*ETCDCTL, "get", "/ennead/entry/failed-orders"]), "another leader would not pause"
# The same state is left by a lockout that was interrupted after the deactivation.
replace()
