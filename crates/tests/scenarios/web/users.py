"""users.py ADDRESS CASE [ARGUMENT...]: users of shop.py, who never retry. Each case asserts what they must get."""
import gzip
import http.client
import json
import re
import ssl
import subprocess
import sys
import time
import zlib
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

ADDRESS, TLS = sys.argv[1], ssl._create_unverified_context()
REPLICAS = 3
TIMEOUT = 300


def send(path, headers={}):
    connection = http.client.HTTPSConnection(ADDRESS, context=TLS, timeout=TIMEOUT)
    connection.request("GET", path, headers={"Host": "app.example.com", **headers})
    return connection.getresponse()


def get(path, headers={}):
    """Returns the body. Follows a redirect, as browsers do."""
    answer = send(path, headers)
    if answer.status == 307:
        answer = send(answer.headers["Location"], headers)
    assert answer.status == 200, f"{path}: {answer.status} {answer.read(200)}"
    return answer.read().decode()


def echo(headers={}, app="shop"):
    return json.loads(get(f"/{app}/echo", headers))


def processes():
    """Waits until all replicas have answered, and returns their processes."""
    seen, deadline = set(), time.monotonic() + TIMEOUT
    while len(seen) < REPLICAS:
        assert time.monotonic() < deadline, f"only {len(seen)} replicas answer"
        answer = send("/shop/echo")
        if answer.status == 200:
            seen.add(json.load(answer)["process"])
        else:
            print("another user got", answer.status)
        time.sleep(0.2)
    return seen


def during(command, visit):
    with subprocess.Popen(command) as change:
        while change.poll() is None:
            visit()
            time.sleep(0.2)
    assert change.returncode == 0, command


def values(key):
    seen = echo({"api_key": "1", "X_Forwarded_For": "192.0.2.1", "Cookie": "a=".ljust(32 << 10, "x")})
    assert len(seen["headers"].pop("cookie")) == 32 << 10
    assert seen["headers"].get("api_key") == "1" and "192.0.2.1" not in str(seen), seen
    assert seen["key"] == key, seen


def prefix():
    target = send("/shop/echo/").headers["Location"]
    assert target == "https://app.example.com/shop/echo", target
    assert "/shop/openapi.json" in get("/shop/docs")


def compression():
    plain, deadline = get("/shop/rows"), time.monotonic() + TIMEOUT
    # A load balancer that is short of CPU time does not compress.
    while len(packed := send("/shop/rows", {"Accept-Encoding": "gzip"}).read()) > len(plain) / 4:
        assert time.monotonic() < deadline, f"{len(packed)} of {len(plain)} bytes"
        time.sleep(1)
    assert gzip.decompress(packed).decode() == plain

    # No second line comes, which could push the first one out.
    for kind in "text/event-stream", "text/plain", "text/html", "application/json":
        print("waiting for the first line of", kind)
        with send(f"/shop/stream?kind={kind}&goes_on=no", {"Accept-Encoding": "gzip"}) as answer:
            assert answer.status == 200, answer.status
            unpack = zlib.decompressobj(31).decompress if answer.headers["Content-Encoding"] else bytes
            while b"\n" not in unpack(piece := answer.read1()):
                assert piece, "the stream has ended"


def busy():
    """Takes all threads of all replicas, so that health checks wait too."""
    before, until = processes(), time.time() + 20
    with ThreadPoolExecutor(80 * REPLICAS) as users:
        asked = [users.submit(send, f"/shop/ask?until={until}") for _ in range(80 * REPLICAS)]
        while not all(it.done() for it in asked):
            echo()
            time.sleep(0.5)
    statuses = Counter(it.result().status for it in asked)
    assert set(statuses) == {200}, statuses
    assert processes() == before, "a busy replica was restarted"


def export():
    """A crash looks like a dead worker, so the request is repeated once."""
    before = processes()
    status = send("/shop/export").status
    ended = len(before - processes())
    assert status >= 500 and ended in (1, 2), f"status {status}; {ended} replicas have ended"


def sticky():
    first = send("/rooms/echo")
    process, cookie = json.load(first)["process"], first.headers["Set-Cookie"].split(";")[0]
    for headers in {"Cookie": cookie}, {}:
        seen = Counter(echo(headers, "rooms")["process"] for _ in range(30))
        assert set(seen) == {process}, f"with {headers}: {seen}"


def deploy(*command):
    def load(version):
        assert get(f"/shop/assets/{version}.js") == version

    def open_page():
        version = re.search(r"assets/(.*)\.js", get("/shop/"))[1]
        load(version)
        return version

    old, stream = open_page(), send("/shop/stream?kind=text/event-stream&goes_on=yes")
    during(command, open_page)

    # Lines have the time at which they were sent. Late ones come from a replica that has had its SIGTERM.
    late = time.time() + 8
    assert any(float(line) > late for line in stream), "the stream was cut"
    assert open_page() != old
    load(old)
    assert send("/shop/assets/never.js").status == 404


def restart(*command):
    before, version = processes(), echo()["version"]
    during(command, echo)
    assert not before & processes(), "an old replica still gets requests"
    assert echo()["version"] == version


globals()[sys.argv[2]](*sys.argv[3:])
