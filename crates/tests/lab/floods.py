# One address does its worst to a real HAProxy with the default limits, and an office does its ordinary work.
import asyncio, contextlib, multiprocessing, re, resource, socket, ssl, struct, subprocess, sys
from pathlib import Path
from support import wait_until
from visitors import BALANCER, PROXY, STRANGER, ask, begin, head, read, start_haproxy, write_files

CONNECTIONS, TENTH = 16000, 1600
UPGRADE = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="]
UPGRADED = b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n"
HTTP1, HTTP2 = ssl._create_unverified_context(), ssl._create_unverified_context()
HTTP2.set_alpn_protocols(["h2"])
# In HPACK: a header of 1,023 bytes, and 32 references to it.
LARGE_HEADERS = b"\x40\x01a\x7f\x80\x07" + b"a" * 1023 + b"\xbe" * 32
held = []


async def answer(reader, writer):
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16384)
    with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
        while True:
            request = await reader.readuntil(b"\r\n\r\n")
            if b"/api/file" in request:
                await asyncio.sleep(0.2)
            length = 1 << 30 if b"/api/endless" in request else 0
            writer.write(UPGRADED if b"websocket" in request else b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % length)
            while length:
                writer.write(bytes(65536))
                await writer.drain()


async def application():
    await (await asyncio.start_server(answer, port=8081, backlog=4096)).serve_forever()


def hold(source, data=b"", tls=HTTP1):
    """Opens a connection, sends the data, and reads nothing."""
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.settimeout(60)
    connection.bind((source, 0))
    connection.connect((BALANCER, 443 if tls else 80))
    held.append(tls.wrap_socket(connection) if tls else connection)
    held[-1].sendall(data)
    return held[-1]


def flood(count, *how):
    for _ in range(count):
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            hold(*how)


def frame(kind, flags, stream, data):
    return struct.pack(">I", len(data))[1:] + struct.pack(">BBI", kind, flags, stream) + data


def streams(count, path, window, headers=b""):
    """The beginning of HTTP/2, and so many GET requests. `window` is the room for each answer."""
    get = b"\x82\x87\x04%c%s\x01\x0fapp.example.com" % (len(path), path) + headers
    settings = frame(4, 0, 0, struct.pack(">HI", 4, window)) + frame(8, 0, 0, struct.pack(">I", 1 << 30))
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings + b"".join(frame(1, 5, 2 * it + 1, get) for it in range(count))


def metric(name):
    text = subprocess.check_output(["curl", "-s", "--noproxy", "*", "127.0.0.1:7001/metrics"], text=True)
    return int(re.search(rf'haproxy_frontend_{name}{{proxy="web"}} (\d+)', text)[1])


def memory_mib():
    """The most that HAProxy has had, and what the kernel now keeps for its sockets."""
    own = int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{haproxy.pid}/status").read_text())[1]) >> 10
    sockets = subprocess.check_output(["ss", "-Htnm", "sport = :443 or sport = :80 or dport = :8081"], text=True)
    return own + (sum(int(read) + int(written) for read, written in re.findall(r"\(r(\d+),.*,w(\d+)", sockets)) >> 20)


def idle_connections(source):
    flood(4000, source, head("/"), None)
    wait_until("connections are refused", lambda: metric("denied_connections_total") == 4000 - TENTH, pause=0.5)


def http2_without_alpn(source):
    for tls in [None, HTTP1]:
        with contextlib.suppress(ConnectionError):
            assert hold(source, streams(1, b"/api/echo", 0), tls).recv(9)[3:4] != b"\x04", "it sends its settings"


def unread_web_sockets(source):
    flood(TENTH + 200, source, head("/api/endless", UPGRADE))


def unread_streams(source):
    flood(600, source, streams(100, b"/api/endless", 0), HTTP2)
    assert metric("requests_denied_total") > 0


def everything_at_once(source):
    """Stays just below each limit. Answers to pings fill the buffers of a connection."""
    flood(500, source, streams(27, b"/api/endless", 1 << 30, LARGE_HEADERS), HTTP2)
    pings = frame(6, 0, 0, bytes(8)) * 35_000
    for connection in held:
        connection.settimeout(0.02)
        with contextlib.suppress(OSError):
            connection.sendall(pings)
    assert metric("denied_sessions_total") > 0
    flood(TENTH, source, b"GET /" + b"a" * 34_000)


def a_network_behind_a_proxy(_):
    for index in range(TENTH + 50):
        connection = hold(PROXY, head("/api/socket", [*UPGRADE, f"X-Forwarded-For: 2001:db8::{index}"]))
        assert read(connection)[0] == (101 if index < TENTH else 429), index
        if index >= TENTH:
            connection.close()
    assert ask(PROXY, headers=["X-Forwarded-For: 2001:db8:1::1"])[0] == 200


def an_office(source):
    for _ in range(200):
        assert read(hold(source, head("/api/socket", UPGRADE)))[0] == 101
    connections = [hold(source) for _ in range(200 * 6)]
    for _ in range(9):
        for connection in connections:
            connection.sendall(head("/api/file"))
        assert {read(connection)[0] for connection in connections} == {200}


def an_office_with_http2(source):
    for _ in range(200):
        assert read(hold(source, head("/api/socket", UPGRADE)))[0] == 101
    for connection in [hold(source, streams(50, b"/api/file", 65535), HTTP2) for _ in range(200)]:
        answers, reader = 0, connection.makefile("rb")
        while answers < 50:
            start = reader.read(9)
            data = reader.read(int.from_bytes(start[:3]))
            if start[3] == 1:
                assert data[0] == 0x88, f"not status 200: {data}"
                answers += 1


def prepare(node):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    write_files(1, node)
    # As on a node. Loopback's own packets of 64 KiB would need larger buffers.
    Path("/proc/sys/net/ipv4/tcp_notsent_lowat").write_text("32768")
    subprocess.run(["ip", "link", "set", "lo", "mtu", "1500"], check=True)

    config = Path("/etc/haproxy/public.cfg")
    text = re.sub(r".*10\.1\.0\.99.*\n| no-check track \S+", "", config.read_text()).replace(":8080", ":8081 no-check")
    # The limits must do it, and a slow machine must not matter: no timeout ends a connection.
    config.write_text(re.sub(r"(timeout (client|connect|http-request|http-keep-alive)) .*", r"\1 10m", text))
    wait = Path("/etc/haproxy/wait.lua")
    wait.write_text(wait.read_text().replace("1, 40", "1, 400"))
    multiprocessing.Process(target=lambda: asyncio.run(application()), daemon=True).start()


if __name__ == "__main__":
    prepare(sys.argv[1])
    haproxy, log = begin()
    memory_max = int(re.search(r"MemoryMax=(\d+)M", Path("/etc/systemd/system/haproxy-public.service").read_text())[1])
    cases = [http2_without_alpn, idle_connections, an_office, a_network_behind_a_proxy, an_office_with_http2, unread_web_sockets, unread_streams, everything_at_once]
    # The rest of the memory must hold all other users, or on a crowded node, a second office.
    others = CONNECTIONS - TENTH
    if sys.argv[1] == "crowded-node":
        # `everything_at_once` takes 1,000 MiB. To refuse it, HAProxy would have to refuse an office with large cookies.
        cases, others = [an_office_with_http2, unread_web_sockets, unread_streams], TENTH
    for index, case in enumerate(cases):
        case(f"127.0.1.{index + 1}")
        for _ in range(20):
            assert ask(STRANGER)[0] == 200, case.__name__
        wait_until(f"{case.__name__} has at most a tenth", lambda: metric("current_sessions") <= TENTH, pause=0.5)

        used = memory_mib()
        print(f"{case.__name__}: {metric('current_sessions')} connections, {used} of {memory_max} MiB", flush=True)
        assert used + others * 32 // 1024 < memory_max

        # A new process has its own peak of memory, and its own counters.
        haproxy.kill()
        haproxy.wait()
        while held:
            held.pop().close()
        haproxy = start_haproxy()
