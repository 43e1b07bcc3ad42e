"""Fills a real etcd of three members, and makes room as `up` does: on one member after another."""
import json
import subprocess
import unittest

from support import run, shell

MIB = 1 << 20
TLS = ["--cacert=/etc/ennead/ca.pem", "--cert=/etc/etcd/tls/etcd.pem", "--key=/etc/etcd/tls/etcd.key"]
MEMBERS = [1, 2, 3]


def on(member, *argv, stdin=""):
    return run("nsenter", f"--net=/tmp/net{member}", *argv, stdin=stdin, user="root", check=False)


def put(key, value="x"):
    return on(1, "etcdctl", "--endpoints=https://127.0.0.1:2379", "--command-timeout=60s", *TLS, "put", key, stdin=value)


def make_room(member, quota_mib):
    return on(member, "ennead", "node", "act", "etcd", "make-room", json.dumps({"quota_bytes": quota_mib * MIB}))


def setUpModule():
    shell("mkdir -p /etc/ennead /etc/etcd/tls; ip link add hub up type bridge")
    names = ",".join(f"IP:{address}" for address in ["127.0.0.1", *(f"10.0.0.{n}" for n in MEMBERS)])
    shell(f"cd /etc/etcd/tls; openssl req -x509 -newkey ed25519 -nodes -subj /CN=etcd -addext subjectAltName={names} -keyout etcd.key -out etcd.pem")
    shell("cp /etc/etcd/tls/etcd.pem /etc/ennead/ca.pem")
    for n in MEMBERS:
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep 900"], stdout=subprocess.PIPE)
        holder.stdout.readline()
        shell(f"ln -s /proc/{holder.pid}/ns/net /tmp/net{n}; ip link add v{n} up master hub type veth peer name own netns {holder.pid}")
        on(n, "sh", "-c", f"ip link set lo up; ip link set own up; ip address add 10.0.0.{n}/24 dev own")


class Tests(unittest.TestCase):
    def setUp(self):
        self.running = {}
        for member in MEMBERS:
            self.start(member, 4)
        self.wait_until_healthy()

    def tearDown(self):
        for process in self.running.values():
            process.kill()
            process.wait()
        shell("rm -r /tmp/etcd?")

    def start(self, n, quota_mib):
        peer, cluster = f"http://10.0.0.{n}:2380", ",".join(f"n{it}=http://10.0.0.{it}:2380" for it in MEMBERS)
        line = f"""nsenter --net=/tmp/net{n} etcd --name=n{n} --data-dir=/tmp/etcd{n} --quota-backend-bytes={quota_mib * MIB}
            --listen-peer-urls={peer} --initial-advertise-peer-urls={peer} --initial-cluster={cluster} --backend-batch-limit=1
            --listen-client-urls=https://0.0.0.0:2379 --advertise-client-urls=https://10.0.0.{n}:2379
            --cert-file=/etc/etcd/tls/etcd.pem --key-file=/etc/etcd/tls/etcd.key"""
        self.running[n] = subprocess.Popen(line.split(), stderr=subprocess.DEVNULL)

    def wait_until_healthy(self):
        for member in MEMBERS:
            retry = "--fail --retry 120 --retry-delay 1 --retry-all-errors".split()
            self.assertIn('"true"', on(member, "curl", *retry, "-k", "https://127.0.0.1:2379/health?exclude=NOSPACE").stdout)

    def fill(self, keys):
        self.assertTrue(any("space exceeded" in put(key, "x" * 400_000).stderr for key in keys))
        self.assertIn("space exceeded", put("small").stderr)
        self.wait_until_healthy()

    def test_history_makes_room(self):
        self.fill(["same"] * 50)

        for member in MEMBERS:
            self.assertEqual(make_room(member, 4).stderr, "")
            # A member that is still full raises the alarm again.
            put("small")

        self.assertEqual([put("small").returncode for _ in range(3)], [0, 0, 0])

    def test_keys_need_a_larger_quota(self):
        self.fill(f"key{n}" for n in range(50))
        # In a store this small, free pages are half of the file.
        self.assertIn("raise `quota_mib`", make_room(1, 1).stderr)
        self.assertIn("space exceeded", put("small").stderr)

        for member in MEMBERS:
            self.running[member].kill()
            self.running[member].wait()
            self.start(member, 16)
            self.assertEqual(make_room(member, 16).stderr, "")
            self.wait_until_healthy()
            put("small")

        self.assertEqual([put("small").returncode for _ in range(3)], [0, 0, 0])


unittest.main(warnings="ignore")
