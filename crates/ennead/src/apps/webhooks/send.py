"""Sends the requests that `net.http_post` and its siblings have queued, and stores the responses.

Users of an application may choose a URL, so it must lead to the internet, or to one of PRIVATE_HOSTS.
"""
import contextlib
import http.client
import ipaddress
import json
import os
import select
import signal
import socket
import ssl
import string
import threading
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from psycopg2.extras import Json, NamedTupleCursor

PARALLEL = 20
ATTEMPTS_MAX = 3
RESPONSE_BYTES_MAX = 1 << 20
TIMEOUT_MAX_S = 300
AUTHORITY = "/etc/ennead/ca.pem"
# With these, a request could name another host than its URL, or contain a second request.
OWN_HEADERS = {"host", "content-length", "transfer-encoding"}
PRIVATE_HOSTS = os.environ.get("PRIVATE_HOSTS", "").replace(",", " ").split()
# The name of the platform's own API may lead to a private address.
API = ("https", os.environ.get("API_HOST"), 443)

TAKE = f"""
    UPDATE net.http_request_queue
    SET attempts = attempts + 1, taken_until = now() + make_interval(secs => least(timeout_milliseconds / 1000, {TIMEOUT_MAX_S}) + 30)
    WHERE id = ANY (ARRAY(SELECT id FROM net.http_request_queue WHERE taken_until < now() AND id <> ALL (%s::bigint[])
                          ORDER BY id LIMIT %s FOR UPDATE SKIP LOCKED))
    -- A body that is too large for this pod would end it again.
    RETURNING id, method, url, params, headers, timeout_milliseconds, attempts, CASE WHEN attempts <= {ATTEMPTS_MAX} THEN body END AS body"""
STORE = """
    WITH sent AS (DELETE FROM net.http_request_queue WHERE id = %(id)s RETURNING id)
    INSERT INTO net._http_response (id, status_code, content_type, headers, content, timed_out, error_msg)
    SELECT id, %(status)s, %(type)s, %(headers)s, %(content)s, %(timed_out)s, %(error)s FROM sent"""
EXPIRE = "DELETE FROM net._http_response WHERE created < now() - interval '6 hours'"

tls = ssl.create_default_context()
if os.path.exists(AUTHORITY):
    tls.load_verify_locations(AUTHORITY)


def connect(url, timeout_s):
    """Returns a socket to the URL's host. It uses the address that it has checked, whatever the name means later."""
    port = url.port or {"http": 80, "https": 443}[url.scheme]
    may_be_private = url.hostname in PRIVATE_HOSTS or (url.scheme, url.hostname, port) == API
    error = ValueError(f"{url.hostname} is not on the internet; to allow it, add it to PRIVATE_HOSTS")
    for *_, address in socket.getaddrinfo(url.hostname, port, socket.AF_INET, socket.SOCK_STREAM):
        if may_be_private or ipaddress.ip_address(address[0]).is_global:
            try:
                return socket.create_connection(address, timeout_s)
            except OSError as failure:
                error = failure
    raise error


def target(url, params):
    pairs = {key: as_text(value) for key, value in params.items() if value is not None}
    query = "&".join(filter(None, [url.query, urllib.parse.urlencode(pairs, quote_via=urllib.parse.quote)]))
    return urllib.parse.quote((url.path or "/") + (query and f"?{query}"), safe=string.punctuation)


def as_text(value):
    return value if isinstance(value, str) else json.dumps(value)


def for_database(text):
    return text.replace("\0", "\ufffd")


def exchange(request, timeout_s):
    url = urllib.parse.urlsplit(request.url)
    if url.scheme not in ("http", "https") or not url.hostname or url.username:
        raise ValueError("the URL must begin with http:// or https:// and a host")
    body = request.body and bytes(request.body)
    headers = {"user-agent": "ennead"} | ({"content-type": "application/json"} if body else {})
    headers |= {name.lower(): as_text(value).encode() for name, value in request.headers.items()
                if value is not None and name.lower() not in OWN_HEADERS}
    with connect(url, timeout_s) as plain, plain.dup() as handle, contextlib.closing(http.client.HTTPConnection(url.netloc)) as client:
        # The socket's own timeout starts again with each byte.
        timer = threading.Timer(timeout_s, handle.shutdown, [socket.SHUT_RDWR])
        timer.start()
        try:
            client.sock = tls.wrap_socket(plain, server_hostname=url.hostname) if url.scheme == "https" else plain
            client.request(request.method, target(url, request.params), body, headers)
            response = client.getresponse()
            content = response.read(RESPONSE_BYTES_MAX)
            if not timer.is_alive():
                raise TimeoutError
        finally:
            timer.cancel()
    headers = {for_database(name.lower()): for_database(value) for name, value in response.getheaders()}
    return dict(status=response.status, type=headers.get("content-type"), headers=Json(headers),
                content=for_database(content.decode(errors="replace")))


def send(request):
    """Returns the values for STORE."""
    empty = dict(id=request.id, status=None, type=None, headers=None, content=None, timed_out=False, error=None)
    timeout_s, begun = min(max(request.timeout_milliseconds, 1) / 1000, TIMEOUT_MAX_S), time.monotonic()
    try:
        if request.attempts > ATTEMPTS_MAX:
            raise ValueError(f"the sender ended {ATTEMPTS_MAX} times during this request")
        return empty | exchange(request, timeout_s)
    except Exception as error:  # Whatever one request does, the others go on.
        if time.monotonic() - begun >= timeout_s:
            return empty | dict(timed_out=True, error=f"no response within {timeout_s} s")
        return empty | dict(error=for_database(str(error) or type(error).__name__))


def serve(database, threads, running, stopping):
    """Works until it is told to stop and has stored all responses. `running` has the futures of requests, by ID."""
    database.autocommit = True
    cursor = database.cursor()
    cursor.execute("SET search_path = pg_catalog; LISTEN webhooks")
    next_expiry = 0
    while running or not stopping.is_set():
        for number in [number for number, future in running.items() if future.done()]:
            result = running[number].result()
            cursor.execute(STORE, result)
            # Without the URL or the error, which may contain keys.
            print(f"request {number}: {result['status'] or 'failed, see net._http_response'}")
            del running[number]
        if time.monotonic() > next_expiry:
            cursor.execute(EXPIRE)
            next_expiry = time.monotonic() + 600
        database.notifies.clear()
        if len(running) < PARALLEL and not stopping.is_set():
            cursor.execute(TAKE, [list(running), PARALLEL - len(running)])
            for request in sorted(cursor, key=lambda request: request.id):
                running[request.id] = threads.submit(send, request)
        if not database.notifies:
            select.select([database], [], [], 0.05 if running else 2)
            database.poll()


def main():
    threads, running, stopping = ThreadPoolExecutor(PARALLEL), {}, threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    while running or not stopping.is_set():
        try:
            database = psycopg2.connect(os.environ["DATABASE_URL"], cursor_factory=NamedTupleCursor,
                                        connect_timeout=5, tcp_user_timeout=20_000, keepalives_idle=10)
            with contextlib.closing(database):
                serve(database, threads, running, stopping)
        except (psycopg2.OperationalError, psycopg2.InterfaceError, psycopg2.errors.ReadOnlySqlTransaction) as error:
            # The primary may be moving. Responses wait in `running`, so that their requests are not sent again.
            print(f"waiting for the database: {error}".splitlines()[0])
            time.sleep(1)


main()
