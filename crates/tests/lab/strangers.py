# What attacks within the limits of an address cost a real HAProxy's log and its workers.
import lzma, multiprocessing, re, subprocess, threading
from pathlib import Path
import attacks
from applications import WORKERS, Keeper, Replica, get
from visitors import BALANCER, PROXY, STRANGER, Server, ask, begin, write_files

asked, lines = multiprocessing.Value("q"), []


class CountingKeeper(Keeper):
    def do_HEAD(self):
        with asked.get_lock():
            asked.value += 1
        self.do_GET()


class EmptyReplica(Replica):
    def do_GET(self):
        self.send({"/fails": 500, "/healthz": 200}.get(self.path, 404), "text/html", "no")


def serve(address, handler):
    multiprocessing.Process(target=Server(address, handler).serve_forever, daemon=True).start()


def collect(log):
    log.settimeout(None)
    while True:
        lines.append(log.recv(9000))


def lines_of(source):
    # HAProxy writes its lines in order.
    mark = f"/api/mark-{len(lines)}"
    while not any(mark.encode() in it for it in lines[-50:]):
        assert ask(STRANGER, mark)[0] == 200
    return [it for it in lines if f'"{source}"'.encode() in it]


def malformed_frames_cost_their_sender_its_connections():
    taken = attacks.malformed_frames(BALANCER, "127.0.1.1", 30)
    logged = len(lines_of("127.0.1.1"))
    print(f"malformed frames: {taken} connections, {logged} lines")
    assert 0 < taken < 20 and logged < 2000

    # A proxy carries other people's requests.
    assert attacks.malformed_frames(BALANCER, PROXY, 30) == 30


def a_busy_address_fills_no_disk_but_its_failures_are_logged():
    busy = "127.0.1.2"
    attacks.random_text(BALANCER, busy, 3000)
    first = lines_of(busy)
    attacks.random_text(BALANCER, busy, 2000)
    later = lines_of(busy)[len(first):]
    packed = len(lzma.compress(b"".join(later))) // 2000
    print(f"random text: {len(first)} of 3000 logged, then {len(later)} of 2000, {packed} bytes for each request")
    assert len(first) > 2900 and 0 < packed < 60

    for _ in range(20):
        assert get("/fails", source=busy).status == 500
    assert sum(b"/fails" in it for it in lines_of(busy)) == 20


def only_searches_that_fail_are_limited():
    attacks.missing_scripts(BALANCER, "127.0.1.3", 3000, "shop.example.com")
    print(f"missing scripts: {asked.value} questions to workers")
    assert 0 < asked.value <= 2000 * len(WORKERS)

    # An office after a deploy.
    assert {get("/assets/old.js", source="127.0.1.4").status for _ in range(2300)} == {307}


if __name__ == "__main__":
    write_files(1, "small-node")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    Path("/proc/sys/net/unix/max_dgram_qlen").write_text("512")
    config = Path("/etc/haproxy/public.cfg")
    text = re.sub(r".*10\.1\.0\.99.*\n", "", config.read_text())
    for backend, port, handler in [("route_shop", 30101, EmptyReplica), ("scripts", 10261, CountingKeeper)]:
        servers = "".join(f"    server {name} {address}:{port} inter 1h\n" for name, address in WORKERS.items())
        text = re.sub(rf"\nbackend {backend}\n(.+\n)+", lambda found: found[0] + servers, text)
        for address in WORKERS.values():
            serve((address, port), handler)
    # On a slow machine, the counters must not forget.
    config.write_text(text.replace("timeout check 1s", "timeout check 1m").replace("(120s)", "(1h)"))

    haproxy, log = begin()
    threading.Thread(target=collect, args=(log,), daemon=True).start()
    malformed_frames_cost_their_sender_its_connections()
    a_busy_address_fills_no_disk_but_its_failures_are_logged()
    only_searches_that_fail_are_limited()
