"""What the cloud offers its servers: DHCP, metadata, names, time, and a way to the package mirror."""
import ctypes, http.server, ipaddress, json, socket, struct, threading, time

GATEWAY, METADATA = "172.31.1.1", "169.254.169.254"
CLONE_NEWNET = 0x40000000

# As in public copies of the cloud's vendor data. It overrides /etc/cloud/cloud.cfg.d; only user data overrides it.
VENDOR_DATA = """#cloud-config
fqdn: {name}
manage_etc_hosts: true
runcmd: ["udevadm trigger -c add -s block -p ID_VENDOR=HC --verbose -p ID_MODEL=Volume"]
system_info: {{default_user: {{name: root, lock_passwd: true, shell: /bin/bash}}}}
"""


def background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def enter(namespace):
    """Moves this thread into the network namespace of an open file."""
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns")


def unshare():
    """Moves this thread, and those that it starts, into a new network namespace."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "unshare")


def public_mac(id):
    return "96:00:" + ":".join(f"{byte:02x}" for byte in id.to_bytes(4, "big"))


def dhcp(tap, address, options):
    """Gives the machine behind a tap its /32 address, until the tap is deleted."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as it:
        it.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        it.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, tap.encode())
        it.bind(("", 67))
        while True:
            request = it.recv(2048)
            at = 240
            while request[at] != 53:
                at += 1 if request[at] == 0 else 2 + request[at + 1]
            kind = {1: 2, 3: 5}.get(request[at + 2])  # discover: offer; request: acknowledge
            if kind:
                head = b"\2" + request[1:16] + socket.inet_aton(address) + bytes(8) + request[28:44] + bytes(192)
                all = {53: bytes([kind]), 1: b"\xff" * 4, 51: struct.pack("!I", 86400), **options}
                tail = b"".join(bytes([code, len(value)]) + value for code, value in all.items())
                it.sendto((head + request[236:240] + tail + b"\xff").ljust(300, b"\0"), ("255.255.255.255", 68))


def routes(gateway, *prefixes):
    """DHCP option 121: the gateway is on the link, and the prefixes are behind it."""
    def one(prefix, via):
        prefix = ipaddress.ip_network(prefix)
        return bytes([prefix.prefixlen]) + prefix.network_address.packed[:(prefix.prefixlen + 7) // 8] + socket.inet_aton(via)
    return one(f"{gateway}/32", "0.0.0.0") + b"".join(one(prefix, gateway) for prefix in prefixes)


def public_options(name_server):
    gateway = socket.inet_aton(GATEWAY)
    return {54: gateway, 3: gateway, 6: socket.inet_aton(name_server), 121: routes(GATEWAY, "0.0.0.0/0")}


def private_options(gateway, prefix):
    return {54: socket.inet_aton(gateway), 26: struct.pack("!H", 1450), 121: routes(gateway, prefix)}


def metadata(server_at):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            server = server_at(self.client_address[0])
            subnets = [{"type": "dhcp", "ipv4": True},
                       {"type": "static", "ipv6": True, "address": f"2001:db8:0:{server['id']:x}::1/64",
                        "gateway": "fe80::1"}]
            interface = {"type": "physical", "name": "eth0", "mac_address": public_mac(server["id"]), "subnets": subnets}
            summary = {"hostname": server["name"], "instance-id": server["id"], "public-ipv4": server["ipv4"][1],
                       "public-keys": server["ssh_keys"], "network-config": {"version": 1, "config": [interface]},
                       "vendor_data": VENDOR_DATA.format(name=server["name"])}
            # Servers of older versions of ennead lack this setting, and must survive a reboot too.
            user_data = server["user_data"]
            if server["name"].endswith("-old"):
                user_data = user_data.replace('"manage_etc_hosts":false,', "")
            # JSON is valid YAML.
            text = {"/hetzner/v1/metadata": json.dumps(summary), "/hetzner/v1/userdata": user_data,
                    "/hetzner/v1/metadata/private-networks": "[]"}.get(self.path)
            self.send_response(404 if text is None else 200 if text else 204)
            self.end_headers()
            self.wfile.write((text or "").encode())

    http.server.ThreadingHTTPServer((METADATA, 80), Handler).serve_forever()


def answer_udp(address, answer):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as it:
        it.bind(address)
        while True:
            request, sender = it.recvfrom(2048)
            it.sendto(answer(request), sender)


def names(address):
    """Resolves the mirror and the time servers to `address`. No other name exists."""
    def answer(request):
        end = request.index(0, 12) + 5
        known = any(word in request[12:end] for word in (b"debian", b"ntp"))
        found = known and request[end - 4:end - 2] == b"\0\1"
        record = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 60, 4) + socket.inet_aton(address) if found else b""
        return request[:2] + struct.pack("!5H", 0x8180 if known else 0x8183, 1, found, 0, 0) + request[12:end] + record
    answer_udp((address, 53), answer)


def clock(address):
    def answer(request):
        now = struct.pack("!Q", int((time.time() + 2208988800) * 2**32))
        return b"\x24\2\6\xec" + bytes(12) + now + request[40:48] + now + now
    answer_udp((address, 123), answer)


def forward(listen, target, namespace):
    """Passes TCP connections on to one fixed target, in another network namespace."""
    def copy(source, sink):
        try:
            while data := source.recv(1 << 16):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    def serve(client):
        enter(namespace)
        with client, socket.create_connection(target) as server:
            background(copy, client, server)
            copy(server, client)

    with socket.create_server(listen) as it:
        while True:
            background(serve, it.accept()[0])
