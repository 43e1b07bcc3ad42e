# Tests a real HAProxy with the configuration of a public load balancer.
import base64, hashlib, http.server, json, os, re, signal, socket, socketserver, ssl, subprocess, sys, threading, time

# All timeouts are divided by this.
SPEED = 20
PROXY, VISITOR, STRANGER = "173.245.48.7", "203.0.113.5", "198.51.100.9"
BALANCER, APPLICATION = "10.1.0.11", "10.1.0.12"
WORKER, OWN_PROXY = "198.51.100.20", "173.245.48.8"
LONG = 600 / SPEED


def write_files(speed, case="behind-proxies"):
    snapshot = open(f"/srv/{case}.snap").read()
    parts = re.split(r"^=== (/\S+) \S+ \d+.*\n", snapshot, flags=re.M)
    for path, text in zip(parts[1::2], parts[2::2]):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        text = text.split("\n=== ")[0]
        faster = lambda found: f"{found[1]}{int(found[2]) * {'s': 1000, 'm': 60_000, 'h': 3_600_000}[found[3]] // speed}ms"
        text = re.sub(r"(timeout (?:client|server|tunnel|http-request|http-keep-alive|client-fin) )(\d+)([smh])\b", faster, text)
        open(path, "w").write(text)
    os.makedirs("/etc/haproxy/certificates", exist_ok=True)
    os.makedirs("/etc/haproxy/public", exist_ok=True)
    os.makedirs("/run/haproxy-public", exist_ok=True)
    open("/etc/haproxy/pods.acl", "w").write(f"# Written by ennead.\n100.64.0.0/10\n{WORKER}\n{OWN_PROXY}\n")
    pem = "/etc/haproxy/public/public.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=web", "-keyout", pem + ".key", "-out", pem], check=True, stderr=subprocess.DEVNULL)
    subprocess.run(["useradd", "--system", "haproxy-public"], check=True)


class Application(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/api/events":
            self.send_response(200)
            self.send_header("Content-Type", "text/event-stream")
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(b"first\n")
            time.sleep(LONG)
            self.wfile.write(b"second\n")
            self.close_connection = True
            return
        if self.path == "/api/socket":
            key = self.headers["Sec-WebSocket-Key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
            accept = base64.b64encode(hashlib.sha1(key.encode()).digest()).decode()
            self.connection.sendall(f"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: {accept}\r\n\r\n".encode())
            self.connection.sendall(self.connection.recv(100))
            self.close_connection = True
            return
        if self.path == "/api/long":
            time.sleep(LONG)
        self.answer({name.lower(): value for name, value in self.headers.items()})

    def do_POST(self):
        left = int(self.headers["Content-Length"])
        got = 0
        while got < left and (part := self.rfile.read1(min(1 << 20, left - got))):
            got += len(part)
        self.answer(got)

    def answer(self, value):
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingMixIn, http.server.HTTPServer):
    daemon_threads = True
    request_queue_size = 100

    def handle_error(self, *_):
        """Ignores broken connections of visitors that were cut off."""


def connect(source, port=443):
    plain = socket.create_connection((BALANCER, port), source_address=(source, 0))
    plain.settimeout(LONG * 1.5 + 20)
    if port == 80:
        return plain
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context.wrap_socket(plain, server_hostname="app.example.com")


def head(path, headers=(), method="GET", host="app.example.com"):
    return "\r\n".join([f"{method} {path} HTTP/1.1", f"Host: {host}", *headers, "", ""]).encode()


def read(connection):
    """Returns the status, headers and body of a response."""
    stream = connection.makefile("rb")
    status = int(stream.readline().split()[1])
    headers = {}
    while (line := stream.readline().strip()):
        name, _, value = line.decode().partition(": ")
        headers[name.lower()] = value
    return status, headers, stream.read(int(headers.get("content-length", 0)))


def ask(source, path="/api/echo", headers=(), port=443):
    with connect(source, port) as connection:
        connection.sendall(head(path, headers))
        return read(connection)


def begin():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in [BALANCER, APPLICATION, PROXY, STRANGER, WORKER, OWN_PROXY]:
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
    log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    log.bind("/dev/log")
    os.chmod("/dev/log", 0o666)
    log.settimeout(5)
    threading.Thread(target=Server((APPLICATION, 8080), Application).serve_forever, daemon=True).start()
    return start_haproxy(), log


def start_haproxy():
    haproxy = subprocess.Popen(["haproxy", "-db", "-f", "/etc/haproxy/public.cfg"])
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline and haproxy.poll() is None:
        try:
            if ask(STRANGER)[0] == 200:
                return haproxy
        except OSError:
            pass
        time.sleep(0.1)
    sys.exit("HAProxy does not answer")


def logged(log, client):
    """Waits for a request of this client in the log."""
    while True:
        line = log.recv(9000).decode().replace(" ", "")
        if f'"client":"{client}"' in line:
            return line


def forwarded(answer):
    status, _, body = answer
    assert status == 200, answer
    return json.loads(body)["x-forwarded-for"]


def addresses(log):
    forged = ["X-Forwarded-For: 192.0.2.66", "Forwarded: for=192.0.2.66", "X-Real-IP: 192.0.2.66", "CF-Connecting-IP: 192.0.2.66"]
    status, _, body = ask(STRANGER, headers=forged)
    assert status == 200 and STRANGER in str(body) and "192.0.2.66" not in str(body), body
    # The proxy adds the address that it sees after the visitor's claims, in the same header or in another one.
    assert forwarded(ask(PROXY, headers=[f"X-Forwarded-For: 192.0.2.66, {VISITOR}"])) == VISITOR
    logged(log, VISITOR)
    assert forwarded(ask(PROXY, headers=["X-Forwarded-For: 192.0.2.66", f"X-Forwarded-For: {VISITOR}"])) == VISITOR
    assert forwarded(ask(PROXY, headers=["X-Forwarded-For: 2001:db8::7"])) == "2001:db8::7"
    # A proxy sends the requests of many visitors over one connection.
    with connect(PROXY) as connection:
        for visitor in ["203.0.113.6", "203.0.113.7", None, "203.0.113.8"]:
            connection.sendall(head("/api/echo", [f"X-Forwarded-For: {visitor}"] if visitor else []))
            assert forwarded(read(connection)) == (visitor or PROXY)


def long_fields_leave_their_line_in_the_log(log):
    for index, fields in enumerate([{"host": "a" * 8200}, {"method": "A" * 8200}]):
        with connect(PROXY) as connection:
            connection.sendall(head("/" + '"' * 2000, [f"X-Forwarded-For: 203.0.113.10{index}"], **fields))
            assert read(connection)[0] == 400
        logged(log, f"203.0.113.10{index}")


def a_visitor_who_gives_up_is_logged_as_499(log):
    with connect(PROXY) as connection:
        connection.sendall(head("/api/long", ["X-Forwarded-For: 203.0.113.99"]))
        assert ask(STRANGER)[0] == 200
        # Before giving up: otherwise that line may come first, and be skipped here.
        assert '"status":200' in logged(log, STRANGER)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    assert '"status":499' in (line := logged(log, "203.0.113.99")), line


def metrics_are_hidden():
    hidden = ["/metrics", "/x\\..\\metrics", "//x/metrics", "/" * 3000 + "metrics", "/." * 3000 + "/metrics", "/;a" * 3000 + "/metrics"]
    hidden += ["/%6Detrics.json", "/metrics;a/b", "/x/..;/metrics", "/metrics/%0a/a"]
    # Without a replica, 503 means that the load balancer let the request pass.
    for path in [*hidden, "/metrics-guide", "/a/metrics", "/a//b", "/a%5Cb"]:
        with connect(WORKER) as connection:
            connection.sendall(head(path, host="shop.example.com"))
            assert read(connection)[0] == (404 if path in hidden else 503), path[-30:]


def the_rest_api_gets_only_small_bodies():
    def status(size, *options):
        curl = ["curl", "-sk", "--noproxy", "*", "--interface", WORKER, "-o", "/dev/null", "-w", "%{http_code}", *options]
        curl += ["-H", "Host: api.example.com", "-H", "apikey: @{supabase-key:anon}", f"https://{BALANCER}/rest/v1/notes"]
        return int(subprocess.run(curl, input=bytes(size), capture_output=True).stdout)

    # Without a replica, 503 means that the load balancer let the request pass. `-T -` sends no length.
    for version in ["--http1.1", "--http2"]:
        got = [status(size, version, *how) for how in [["--data-binary", "@-"], ["-T", "-"]] for size in [1000, 3 << 20]]
        assert [status(0, version), *got] == [503, 503, 413, 503, 411], (version, got)


def schemes():
    assert ask(PROXY, headers=["X-Forwarded-Proto: http"])[1]["location"] == "https://app.example.com/api/echo"
    assert ask(PROXY, headers=["X-Forwarded-Proto: http"], port=80)[0] == 301
    assert b"SSL/TLS to Full" in ask(PROXY, headers=["X-Forwarded-Proto: https"], port=80)[2]
    assert ask(STRANGER, headers=["X-Forwarded-Proto: https"], port=80)[0] == 301


def limits():
    for visitor, neighbour, other in [("203.0.113.20", "203.0.113.20", "203.0.113.21"), ("2001:db8:1::1", "2001:db8:1::2", "2001:db8:1:1::1")]:
        for _ in range(20):
            ask(PROXY, headers=[f"X-Forwarded-For: {visitor}"])
        assert ask(PROXY, headers=[f"X-Forwarded-For: {neighbour}"])[0] == 429
        assert ask(PROXY, headers=[f"X-Forwarded-For: {other}"])[0] == 200


def pods():
    def is_limited(source, claimed):
        return 429 in [ask(source, headers=[f"X-Forwarded-For: {claimed}"])[0] for _ in range(60)]

    assert not is_limited(WORKER, VISITOR)
    assert is_limited(PROXY, WORKER), "a header claims to be a pod"
    assert is_limited(OWN_PROXY, "203.0.113.40"), "a visitor comes through a proxy in a pod"


def internal_applications():
    # Without a replica, 503 means that the load balancer let the request pass.
    socket = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="]
    for status, headers in [
        (503, ["Sec-Fetch-Site: cross-site"]),
        (503, socket),
        (503, [*socket, "Origin: https://app.example.com"]),
        (403, [*socket, "Origin: https://other.example.com"]),
        (403, [*socket, "Origin: null"]),
    ]:
        # The load balancer is also a VPN gateway, so requests from its address count as requests from people.
        answer = ask(BALANCER, "/office", headers)
        assert answer[0] == status, (headers, answer)
    assert ask(STRANGER, "/office", [*socket, "Origin: https://other.example.com"])[0] == 503, "only internal applications"


def challenges():
    path = "/.well-known/acme-challenge/some-token_1"
    assert ask(STRANGER, path, port=80)[0] == 301, "without an account there is nothing to answer"
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect("/run/haproxy-public/admin.sock")
        admin.sendall(b"add map /etc/haproxy/thumbprint.map thumbprint abc-DEF\n")
        reply = admin.recv(1000)
    for port in [80, 443]:
        for source in [STRANGER, PROXY]:
            status, _, body = ask(source, path, port=port)
            assert (status, body) == (200, b"some-token_1.abc-DEF"), (status, body, reply)
    assert ask(STRANGER, path + "%0d<script>", port=80)[0] == 301


def host_names():
    def answer(host, path="/api/echo", method="GET"):
        with connect(PROXY) as connection:
            # Each name has a visitor of its own, to stay below the limit.
            connection.sendall(head(path, [f"X-Forwarded-For: 192.0.2.{len(host)}"], method, host))
            return read(connection)

    for host in ["example.org", "ann.example.org", "Bob-2.Example.org:443"]:
        assert answer(host)[0] == 200, host
    # These get the route for any host, which has no servers.
    for host in ["a.b.example.org", ".example.org", "annexample.org", "ann.example.org.evil.com", "ann.example-org"]:
        assert answer(host)[0] == 503, host
    # The exact name wins, although the wildcard has the longer path.
    for host, method in [("www.example.org", "GET"), ("ann.old.example.org", "POST")]:
        for path in ["/", "/api/a%20b?c=d&e=%2F", "//evil.com/"]:
            status, headers, _ = answer(host, path, method)
            assert (status, headers["location"]) == (308, f"https://example.org{path}"), (host, status, headers)
    assert answer("www.example.org", "/.well-known/acme-challenge/token")[2] == b"token.abc-DEF"


def long_answer():
    assert ask(STRANGER, "/api/long")[0] == 200


def large_upload():
    with connect(STRANGER) as connection:
        connection.sendall(head("/api/upload", [f"Content-Length: {1 << 30}"], "POST"))
        for _ in range(64):
            connection.sendall(bytes(1 << 24))
            time.sleep(LONG / 64)
        assert read(connection)[2] == str(1 << 30).encode()


def silent_events():
    with connect(STRANGER) as connection:
        connection.sendall(head("/api/events"))
        text = b""
        while part := connection.recv(1000):
            text += part
        assert text.endswith(b"second\n"), text


def silent_web_socket():
    with connect(STRANGER) as connection:
        asked = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="]
        connection.sendall(head("/api/socket", asked))
        assert b" 101 " in connection.recv(1000)
        time.sleep(LONG)
        connection.sendall(b"still here")
        assert connection.recv(100) == b"still here"


def slow_headers_are_cut():
    with connect(STRANGER) as connection:
        connection.sendall(head("/api/echo")[:-2])
        expect_cut(connection, b"X: y\r\n", 1 / SPEED)


def a_silent_body_is_cut():
    with connect(STRANGER) as connection:
        connection.sendall(head("/api/upload", ["Content-Length: 1000"], "POST"))
        expect_cut(connection, b"", LONG / 2)


def expect_cut(connection, more, pause):
    connection.settimeout(pause)
    begun = time.monotonic()
    while time.monotonic() - begun < LONG:
        try:
            return connection.recv(1000)
        except TimeoutError:
            connection.sendall(more)
        except OSError:
            return
    raise AssertionError("it goes on")


def one_visitor_does_not_hold_everything():
    visitor = ["X-Forwarded-For: 203.0.113.30"]
    held = []
    for _ in range(20):
        held.append(connect(PROXY))
        held[-1].sendall(head("/api/long", visitor))
    time.sleep(21)  # Until they no longer count for the request rate.
    assert ask(PROXY, headers=visitor)[0] == 429
    for connection in held:
        connection.close()
    # The application is still processing their requests.
    time.sleep(1)
    assert ask(PROXY, headers=visitor)[0] == 200


def all_at_once(*works):
    failures = []

    def run(work):
        begun = time.monotonic()
        try:
            work()
        except Exception as error:
            failures.append(f"{work.__name__} after {time.monotonic() - begun:.1f} s: {error!r}")

    threads = [threading.Thread(target=run, args=[work]) for work in works]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    if failures:
        sys.exit("\n".join(failures))


def a_reload_keeps_idle_connections(haproxy):
    with connect(PROXY) as connection:
        connection.sendall(head("/api/echo", []))
        assert read(connection)[0] == 200
        # What the old process gets in a reload.
        haproxy.send_signal(signal.SIGUSR1)
        while subprocess.check_output(["ss", "-Hlt", "sport = :443"]):
            time.sleep(0.1)
        connection.sendall(head("/api/echo", []))
        status, headers, _ = read(connection)
        assert (status, headers.get("connection")) == (200, "close"), headers


if __name__ == "__main__":
    write_files(SPEED)
    haproxy, log = begin()
    addresses(log)
    long_fields_leave_their_line_in_the_log(log)
    a_visitor_who_gives_up_is_logged_as_499(log)
    metrics_are_hidden()
    the_rest_api_gets_only_small_bodies()
    schemes()
    challenges()
    host_names()
    internal_applications()
    limits()
    pods()
    all_at_once(long_answer, large_upload, silent_events, silent_web_socket, slow_headers_are_cut, a_silent_body_is_cut, one_visitor_does_not_hold_everything)
    a_reload_keeps_idle_connections(haproxy)
