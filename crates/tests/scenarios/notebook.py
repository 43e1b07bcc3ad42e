"""An application that keeps files and a busy SQLite database on a volume."""

import http.server
import itertools
import os
import signal
import socket
import sqlite3
import threading
import time

FILES = "/data/files"


def connect():
    return sqlite3.connect("/data/notes.db", timeout=60, isolation_level="IMMEDIATE")


def write_for_ever():
    """Records who writes, and changes pages all over the file in each transaction."""
    database = connect()
    while True:
        with database:
            database.execute("INSERT INTO writes (writer) VALUES (?)", [socket.gethostname()])
            database.execute("UPDATE pages SET filling = randomblob(3000) WHERE id % 400 = abs(random()) % 400")
        time.sleep(0.05)


def verdict():
    database = connect()
    rows = database.execute("SELECT writer FROM writes ORDER BY id")
    turns = [writer for writer, _ in itertools.groupby(row[0] for row in rows)]
    if len(turns) != len(set(turns)):
        return f"two replicas wrote at once: {turns[:20]}"
    return database.execute("PRAGMA integrity_check").fetchone()[0]


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, text=""):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        if self.path in ("/", "/verdict"):
            return self.answer(200, verdict() if self.path == "/verdict" else "")
        try:
            with open(FILES + self.path) as file:
                self.answer(200, file.read())
        except FileNotFoundError:
            self.answer(404, "missing")

    def do_PUT(self):
        with open(FILES + self.path, "wb") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])))
            file.flush()
            os.fsync(file.fileno())
        directory = os.open(FILES, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        self.answer(200, "stored")

    def log_message(self, *_):
        pass


with connect() as first:
    first.execute("CREATE TABLE IF NOT EXISTS writes (id INTEGER PRIMARY KEY, writer TEXT)")
    first.execute("CREATE TABLE IF NOT EXISTS pages (id INTEGER PRIMARY KEY, filling BLOB UNIQUE)")
    first.executemany("INSERT OR IGNORE INTO pages VALUES (?, randomblob(3000))", [[n] for n in range(2000)])
os.makedirs(FILES, exist_ok=True)
# It goes on writing for a while, so that a successor which starts too early is noticed.
signal.signal(signal.SIGTERM, lambda *_: threading.Timer(5, os._exit, [0]).start())
threading.Thread(target=write_for_ever, daemon=True).start()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
