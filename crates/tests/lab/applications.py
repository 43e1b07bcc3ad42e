# What a real HAProxy does to the requests and answers of applications on three workers.
import gzip, hashlib, http.client, json, re, subprocess, threading, zlib
from pathlib import Path
from visitors import BALANCER, WORKER, Application, Server, begin, connect, write_files

WORKERS = {f"w{it}": f"127.0.2.{it}" for it in [1, 2, 3]}
KEPT = [("shop", "/assets/old.js"), ("shop", "/shop/_next/static/[id]/assets/a.js"), ("office", "/assets/internal.js")]
crashes, has_read = [], threading.Semaphore(0)


class Replica(Application):
    def do_GET(self):
        worker = self.server.server_address[0]
        if self.path == "/crash" or self.path == "/crash-once" and not crashes:
            crashes.append(worker)
            self.close_connection = True
        elif self.path == "/new-connection" and hasattr(self, "was_used"):
            self.close_connection = True
        elif self.path.startswith("/stream/"):
            self.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Type: {self.path[8:]}\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
            for _ in range(3):
                self.wfile.write(b"4\r\nword\r\n")
                has_read.acquire()
            self.wfile.write(b"0\r\n\r\n")
        elif ".js" in self.path:
            self.send(int(self.headers["Status"]), self.headers["Kind"], "its own" * 20_000)
        else:
            self.was_used = True
            self.send(200, "application/json", json.dumps({"worker": worker, **self.headers}))

    do_POST = do_GET

    def send(self, status, kind, body):
        self.wfile.write(f"HTTP/1.1 {status} OK\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


class Keeper(Replica):
    def do_GET(self):
        paths = [f"/{app}/{hashlib.sha256(path.encode()).hexdigest()}" for app, path in KEPT]
        has_it = self.path in paths and self.server.server_address[0] == WORKERS["w3"]
        self.send(200 if has_it else 404, "text/javascript", "kept" if has_it else "")

    do_HEAD = do_GET


def get(path, headers={}, method="GET", source=WORKER, host="shop.example.com"):
    connection = http.client.HTTPConnection(host)
    connection.sock = connect(source)
    connection.request(method, path, headers=headers)
    return connection.getresponse()


def only_a_get_is_repeated_and_only_once():
    for method, path, status, count in [("GET", "/crash", 502, 2), ("POST", "/crash", 502, 1), ("GET", "/crash-once", 200, 1)]:
        crashes.clear()
        assert (get(path, method=method).status, len(crashes), len(set(crashes))) == (status, count, count), (method, path, crashes)


def a_repeated_get_takes_no_other_idle_connection():
    connection = http.client.HTTPConnection("shop.example.com")
    connection.sock = connect(WORKER)
    for path in (["/"] * 9 + ["/new-connection"]) * 5:
        connection.request("GET", path)
        assert b"worker" in connection.getresponse().read()


def headers_arrive():
    forged = ["X_Forwarded_For", "X.Forwarded-Host", "X_Real_IP", "X_Request_ID", "Transfer_Encoding"]
    got = json.load(get("/", {"api_key": "1", **dict.fromkeys(forged, "forged")}))
    assert got["api_key"] == "1" and "forged" not in got.values(), got

    cookies = "; ".join(f"c{it}=" + "X" * 4092 for it in range(8))
    for version in ["--http1.1", "--http2"]:
        curl = ["curl", "-sk", "--noproxy", "*", version, "-H", "Host: shop.example.com", "-H", f"Cookie: {cookies}", "-A", "a" * 2000]
        assert json.loads(subprocess.check_output([*curl, f"https://{BALANCER}/"]))["cookie"] == cookies


def text_is_compressed_and_no_stream_waits():
    accepts = {"Accept-Encoding": "gzip", "Cookie": "a=b"}
    assert b"worker" in gzip.decompress(get("/", accepts).read())
    assert b"worker" in get("/", {**accepts, "Sec-Fetch-Site": "cross-site"}).read()

    for kind in ["text/event-stream", "text/plain", "text/html", "application/json"]:
        answer = get(f"/stream/{kind}", accepts)
        unpack = zlib.decompressobj(31).decompress if answer.headers["Content-Encoding"] else bytes
        for _ in range(3):
            text = b""
            while text != b"word":
                text += unpack(answer.read1())
            has_read.release()


def a_client_stays_with_its_worker():
    def visit(headers, path="/"):
        return get(path, headers, source=BALANCER, host="office.example.com")

    [first] = {json.load(visit({}))["worker"] for _ in range(9)}
    cookie = visit({}).headers["Set-Cookie"].split(";")[0]
    crashes.clear()
    moved = visit({"Cookie": cookie}, "/crash-once")
    cookie, second = moved.headers["Set-Cookie"].split(";")[0], json.load(moved)["worker"]
    assert {json.load(visit({"Cookie": cookie}))["worker"] for _ in range(9)} == {second} != {first}
    assert "Set-Cookie" not in get("/").headers


def a_missing_script_comes_from_the_worker_that_kept_it():
    for status in [404, 200]:
        missing = {"Status": status, "Kind": "text/html", "Accept-Encoding": "gzip"}
        for path, mark in [("/assets/old.js", "?"), ("/shop/_next/static/%5Bid%5D/assets/a.js?v=1", "&")]:
            answer = get(path, missing)
            assert (answer.status, answer.headers["Location"], answer.read()) == (307, f"{path}{mark}ennead-kept=w3", b""), answer.headers
            assert get(answer.headers["Location"]).read() == b"kept"
        for path in ["/assets/never.js", "/assets/internal.js", "/other/assets/old.js"]:
            answer = get(path, missing)
            assert answer.status == status and answer.read()

    for status, kind in [(200, "text/javascript"), (401, "text/html")]:
        assert get("/assets/old.js", {"Status": status, "Kind": kind}).read().startswith(b"its own")
    for source, status in [(BALANCER, 200), (WORKER, 404)]:
        assert get("/assets/internal.js?ennead-kept=w3", source=source, host="office.example.com").status == status
    assert get("/\\evil.com/assets/internal.js", missing, source=BALANCER, host="office.example.com").status == 200


def add_workers():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    config = Path("/etc/haproxy/public.cfg")
    # A busy machine must not matter.
    text = re.sub(r".*maxcompcpuusage.*\n", "", config.read_text())
    pool = re.search(r"^ +server .* (pool-conn-name \S+)", text, re.M)[1]
    for backend, port, handler in [("route_shop", 30101, Replica), ("route_office", 30301, Replica), ("scripts", 10261, Keeper)]:
        servers = "".join(f"    server {name} {address}:{port} inter 1h {pool}\n" for name, address in WORKERS.items())
        text = re.sub(rf"\nbackend {backend}\n(.+\n)+", lambda found: found[0] + servers, text)
        for address in WORKERS.values():
            threading.Thread(target=Server((address, port), handler).serve_forever, daemon=True).start()
    config.write_text(text.replace("timeout check 1s", "timeout check 1m"))


if __name__ == "__main__":
    write_files(1, "small-node")
    add_workers()
    haproxy, log = begin()
    only_a_get_is_repeated_and_only_once()
    a_repeated_get_takes_no_other_idle_connection()
    headers_arrive()
    a_missing_script_comes_from_the_worker_that_kept_it()
    text_is_compressed_and_no_stream_waits()
    a_client_stays_with_its_worker()
