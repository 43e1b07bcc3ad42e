# Tests what Supabase's services get from a real HAProxy for each kind of API key.
import base64, json, re
from pathlib import Path

from visitors import APPLICATION, WORKER, begin, connect, head, read, write_files


def jwt(role):
    parts = [json.dumps(part).encode() for part in [{"alg": "HS256"}, {"role": role}, "signature"]]
    return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)


ANON, SERVICE, USER = map(jwt, ["anon", "service_role", "authenticated"])
PUBLISHABLE, SECRET = "sb_publishable_for-Frontends", "sb_secret_for-Servers"
ROWS, SOCKET = "/rest/v1/notes", "/realtime/v1/websocket"


def prepare():
    write_files(1)
    keys = {"anon": ANON, "service_role": SERVICE, "publishable": PUBLISHABLE, "secret": SECRET}
    for path in Path("/etc/haproxy").glob("supabase-keys*"):
        path.write_text(re.sub(r"@{supabase-key:(\w+)}", lambda found: keys[found[1]], path.read_text()))
    # The snapshot's fleet has no workers.
    config = Path("/etc/haproxy/public.cfg")
    config.write_text(re.sub(r"\nbackend route_supabase-.*", rf"\g<0>\n    server echo {APPLICATION}:8080", config.read_text()))


def expect(wanted, path, keys=(), bearer=None, host="api.example.com"):
    """`wanted` is the key and the token that the service gets, or the status of a refusal."""
    headers = [f"apikey: {key}" for key in keys] + ([f"Authorization: Bearer {bearer}"] if bearer else [])
    # One connection, so that nothing may be left over from an earlier request.
    connection.sendall(head(path, headers, host=host))
    got, _, body = read(connection)
    if got == 200:
        seen = json.loads(body)
        if path.startswith(SOCKET) and wanted == (SERVICE, SERVICE):
            assert seen["x-forwarded-key"] == SECRET, seen
        got = seen.get("apikey"), seen.get("authorization", "").removeprefix("Bearer ") or None
    assert got == wanted, (path, headers, got)


def right_keys():
    for key, token in [(SECRET, SERVICE), (PUBLISHABLE, ANON)]:
        for path in [ROWS, SOCKET]:
            expect((token, token), path, [key])
            expect((token, token), path, [key], key)
            expect((token, USER), path, [key], USER)
            expect((token, USER), path, [token], USER)
        expect((token, token), f"{SOCKET}?vsn=2.0.0&apikey={key}")
        expect((None, token), SOCKET, bearer=key)

    expect((None, None), f"{SOCKET}?apikey={ANON}")
    expect((SERVICE, SERVICE), "/rest/v1/", [SECRET])
    # Other applications must not learn the JWT.
    expect((SECRET, SECRET), "/api/echo", [SECRET], SECRET, host="app.example.com")


def wrong_keys():
    for wrong in ["sb_", SECRET[:-1], SECRET + "x", SECRET.lower()]:
        for path in [ROWS, SOCKET]:
            expect(401, path, [wrong], USER)
            expect(401, path, [PUBLISHABLE], wrong)
        expect(401, f"{SOCKET}?apikey={wrong}", [PUBLISHABLE])

    expect(401, ROWS)
    expect(401, "/rest/v1/", [PUBLISHABLE])
    for keys in [[f"{PUBLISHABLE},{SERVICE}forged"], [PUBLISHABLE, SERVICE + "forged"], [SERVICE + "forged", PUBLISHABLE]]:
        expect(401, "/rest/v1/", keys)


def no_key_is_logged():
    expect((SERVICE, SERVICE), f"{SOCKET}?apikey={SECRET}", [SECRET], SECRET)
    while "websocket" not in (line := log.recv(9000).decode()):
        # The socket's queue may have been full.
        expect((SERVICE, SERVICE), f"{SOCKET}?apikey={SECRET}", [SECRET], SECRET)
    assert SECRET not in line and SERVICE not in line, line


prepare()
_, log = begin()
with connect(WORKER) as connection:
    no_key_is_logged()
    right_keys()
    wrong_keys()
