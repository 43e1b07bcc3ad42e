"""Puts tokens and a rate limit, like Docker Hub's, in front of Debian's docker-registry. It ends with its input.

It prints two ports: that of the registry itself, and its own. Each request for a manifest adds a line to the file
`requests`, and gets status 429 while the file `limited` exists.
"""
import http.client
import http.server
import os
import socket
import subprocess
import sys
import threading
import time


class Front(http.server.BaseHTTPRequestHandler):
    def answer(self, status, headers, body=b"{}"):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def do_GET(self):
        if self.path.startswith("/token"):
            return self.answer(200, {}, b'{"token": "anonymous"}')
        if self.headers["Authorization"] != "Bearer anonymous":
            return self.answer(401, {"WWW-Authenticate": f'Bearer realm="http://{self.headers["Host"]}/token"'})
        if "/manifests/" in self.path:
            with open("requests", "a") as log:
                print(self.path, file=log)
            if os.path.exists("limited"):
                error = b'{"errors": [{"code": "TOOMANYREQUESTS", "message": "pull rate limit"}]}'
                return self.answer(429, {"Retry-After": "0", "Content-Type": "application/json"}, error)

        registry = http.client.HTTPConnection("127.0.0.1", port)
        registry.request(self.command, self.path, headers={"Accept": ", ".join(self.headers.get_all("Accept", []))})
        response = registry.getresponse()
        self.answer(response.status, dict(response.getheaders()), response.read())

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
with open("registry.yml", "w") as settings:
    settings.write(f"version: 0.1\nstorage: {{inmemory: {{}}}}\nhttp: {{addr: '127.0.0.1:{port}'}}\n")
process = subprocess.Popen(["docker-registry", "serve", "registry.yml"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
while socket.socket().connect_ex(("127.0.0.1", port)):
    assert process.poll() is None, "docker-registry has ended"
    time.sleep(0.05)

front = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Front)
threading.Thread(target=front.serve_forever, daemon=True).start()
print(port, front.server_port, flush=True)
sys.stdin.read()
process.kill()
