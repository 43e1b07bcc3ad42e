"""Sends a real Valkey what a pod can send without a password. Users, limits and checks are the lines of the nodes' files."""
import contextlib
import socket
import subprocess
import unittest

from support import files_of, install, wait_until

# Announces an argument of 500 MB, which never comes.
HUGE = b"*2\r\n$4\r\nINFO\r\n$500000000\r\n"
# The files have references to secrets, which serve as the passwords.
OWN, ADMIN, PROBE = ("default", "@{secret:cache-shop}"), ("admin", "@{secret:valkey-admin}"), "@{secret:valkey-probe}"
USERS = "/etc/valkey/users-shop.acl"


def lines(node, path, start):
    """Returns the lines of a file that begin like this."""
    return "".join(line + "\n" for line in files_of(node)[path].splitlines() if line.strip().startswith(start))


def ask(port, login, *words):
    argv = ["valkey-cli", "-p", str(port), "--no-auth-warning", *(["--user", login[0], "--pass", login[1]] if login else []), *words]
    return subprocess.run(argv, capture_output=True, text=True).stdout.strip()


def own(*words):
    return ask(16001, OWN, *words)


def start(path, settings, *argv):
    open(path, "w").write(settings)
    subprocess.Popen(argv, stdout=subprocess.DEVNULL, cwd="/tmp")


def setUpModule():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    install("one", USERS)
    limits = lines("one", "/etc/valkey/valkey-shop.conf", "maxmemory")
    start("/tmp/valkey.conf", f"port 16001\naclfile {USERS}\n{limits}", "valkey-server", "valkey.conf")
    wait_until("Valkey answers", lambda: own("PING") == "PONG")


class Tests(unittest.TestCase):
    def expect_no_harm(self, request):
        own("EVAL", "for i = 1, 1000 do redis.call('SET', 'session:' .. i, 'x', 'EX', 3600) end", "0")

        with socket.create_connection(("127.0.0.1", 16001)) as pod:
            pod.sendall(request)
            # Valkey answers, or closes the connection, after it has read all of it.
            with contextlib.suppress(ConnectionError):
                pod.recv(4096)

            self.assertEqual(own("SET", "job", "1"), "OK")
            self.assertEqual(own("DBSIZE"), "1001")

    def test_a_stranger_evicts_nothing(self):
        self.expect_no_harm(b"AUTH probe x\r\n" + HUGE)

    def test_nor_does_a_worker_with_the_password_of_its_proxy(self):
        self.assertIn("role:master", ask(16001, ("probe", PROBE), "INFO", "replication"))
        self.expect_no_harm(f"AUTH probe {PROBE}\r\n".encode() + HUGE)

    def test_a_full_cache_keeps_the_lock_of_a_job_and_can_fail_over(self):
        self.addCleanup(own, "FLUSHALL")
        own("SET", "lock", "worker", "EX", "3600")
        own("SETRANGE", "backlog", "70000000", "x")

        self.assertIn("OOM", own("SET", "job", "1"))
        self.assertEqual(own("GET", "lock"), "worker")

        # What Sentinels send.
        commands = "PUBLISH __sentinel__:hello x\nMULTI\nSLAVEOF NO ONE\nCLIENT KILL TYPE pubsub\nEXEC\n"
        admin = ["valkey-cli", "-p", "16001", "--no-auth-warning", "--user", "admin", "--pass", ADMIN[1]]
        self.assertEqual(subprocess.check_output(admin, input=commands, text=True).split(), ["0", "OK", "QUEUED", "QUEUED", "OK", "0"])

    def test_every_user_has_a_password(self):
        self.assertNotIn("nopass", ask(16001, ADMIN, "ACL", "LIST"))

    def test_sentinel_answers_only_the_administrator(self):
        start("/tmp/sentinel.conf", lines("one", "/etc/valkey/sentinel.conf", "user "), "valkey-server", "sentinel.conf", "--sentinel")
        wait_until("Sentinel answers", lambda: ask(26379, ADMIN, "PING") == "PONG")

        self.assertIn("NOAUTH", ask(26379, None, "PING"))
        self.assertIn("NOAUTH", ask(26379, ("default", "x"), "PING"))

    def test_the_proxy_finds_the_primary(self):
        checks = lines("worker", "/etc/ennead-cache-proxy/haproxy.cfg", "tcp-check")
        settings = f"global\n stats socket /tmp/stats\nbackend checks\n option tcp-check\n{checks} server one 127.0.0.1:16001 check\n"
        start("/tmp/haproxy.cfg", settings, "haproxy", "-q", "-f", "haproxy.cfg")

        def reports(state):
            with socket.socket(socket.AF_UNIX) as stats:
                return stats.connect_ex("/tmp/stats") == 0 and stats.send(b"show stat\n") and state in stats.makefile().read()

        wait_until("a primary that requires no replica passes", lambda: reports("L7OK"))

        require = lambda count: ask(16001, ADMIN, "CONFIG", "SET", "min-replicas-to-write", count)
        self.addCleanup(require, "0")
        require("1")
        wait_until("one that lacks its replica fails", lambda: reports("L7RSP") or reports("L7TOUT"))


unittest.main()
