"""Backs up and restores a volume on a real ext4, with the real restic. One machine is the worker and both backup nodes."""
import datetime
import fcntl
import hashlib
import http.server
import json
import os
import re
import signal
import ssl
import stat
import struct
import subprocess
import threading
import time
import unittest
from functools import partial

from support import run, wait_until, write

os.environ["PATH"] = "/tmp/bin:" + os.environ["PATH"]
ROOT, RUNTIME = "/mnt/ennead-volumes/notes", "/run/ennead-volumes"
DATA = f"{ROOT}/encrypted/data"
FIRST, SECOND = "/var/lib/ennead-volume-backups", "/var/lib/second"
KEY = hashlib.sha256(b"volume notes\nphrase").hexdigest()
USER = "nobody"
# Runs /tmp/before-freeze between the passes of a backup, where an application would write.
FSFREEZE = '#!/bin/sh\n[ $1 != --freeze ] || { echo >> /tmp/freezes; sh -e /tmp/before-freeze; }\nexec /usr/sbin/fsfreeze "$@"\n'
run = partial(run, user="root", cwd="/", errors="replace", timeout=300)
wait_until = partial(wait_until, pause=0.01)


def read(path):
    with open(path) as file:
        return file.read()


def ennead(*args, **options):
    return run("ennead", "node", "volumes", *args, **options)


def task(name, check=True):
    return ennead("repository", name, user=USER, check=check)


def restic(*args, node=FIRST):
    return ["env", f"RESTIC_PASSWORD={KEY}", "restic", "--no-cache", "--repo", f"{node}/notes", *args]


def locks(node=FIRST):
    return [name for name in os.listdir(f"{node}/notes/locks") if len(name) == 64]


def hold_lock(*args, node=FIRST, user=USER):
    """Returns a restic that is stopped while it has its lock."""
    known = locks(node)
    process = subprocess.Popen(restic(*args, node=node), user=user, stdout=subprocess.DEVNULL)
    wait_until("restic has its lock", lambda: set(locks(node)) - set(known))
    process.send_signal(signal.SIGSTOP)
    return process


def kill(process):
    process.kill()
    process.wait()


def backups():
    return json.loads(ennead("backups", "notes").stdout)[0]


def back_up(meanwhile="", **options):
    write("/tmp/before-freeze", f"cd {DATA}\n{meanwhile}")
    return ennead("back-up", "notes", **options)


def restore(backup, path=(), **options):
    return ennead("restore", stdin=json.dumps({"volume": "notes", "backup": backup["id"], "path": path}), **options)


def state():
    script = "find . -mindepth 1 -printf '%p %y %m %T@ %l\\n' | sort; find . -type f -size +0 -exec md5sum {} + | sort"
    return set(run("sh", "-c", script, cwd=DATA).stdout.splitlines())


def add_files(directory, count):
    os.makedirs(f"{DATA}/{directory}")
    for name in range(count):
        os.mknod(f"{DATA}/{directory}/{name}")


class Kubernetes(http.server.BaseHTTPRequestHandler):
    """Has no pods, and labels the worker as its daemon would."""
    has_stopped = False

    def do_GET(self):
        is_stopped = os.path.exists(f"{ROOT}/encrypted/restoring")
        Kubernetes.has_stopped |= is_stopped
        labels = {} if is_stopped else {"volume.ennead/notes": ""}
        body = json.dumps({"metadata": {"name": "worker", "labels": labels}, "items": []}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def serve_kubernetes(ca, key):
    """It needs its own certificate, because ennead refuses a server that shows that of a CA."""
    run("openssl", "req", "-x509", "-config", "/dev/null", "-CA", ca, "-CAkey", key, "-key", key, "-subj", "/CN=api",
        "-addext", "subjectAltName=IP:127.0.0.1", "-out", "/tmp/api.pem")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("/tmp/api.pem", key)
    server = http.server.HTTPServer(("", 6443), Kubernetes)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def attach():
    run("mount", "-o", "loop", "/tmp/disk", ROOT)
    run("ln", "-sf", run("findmnt", "-no", "SOURCE", ROOT).stdout.strip(), "/dev/disk/by-id/scsi-0HC_Volume_1")


def cut_power():
    """Stops the volume's file system without writing anything: EXT4_IOC_SHUTDOWN with NOLOGFLUSH."""
    assert os.path.ismount(ROOT)
    directory = os.open(ROOT, os.O_RDONLY)
    fcntl.ioctl(directory, 0x8004587D, struct.pack("I", 2))
    os.close(directory)


def wait_for_flush():
    now, path = time.time(), f"{RUNTIME}/notes.flushed"
    wait_until("the volume is flushed", lambda: os.path.exists(path) and datetime.datetime.fromisoformat(read(path)).timestamp() > now)


def mount_volume():
    os.mknod("/dev/loop-control", stat.S_IFCHR, os.makedev(10, 237))
    for number in range(256):
        os.mknod(f"/dev/loop{number}", stat.S_IFBLK, os.makedev(7, number))
    run("mkfs.ext4", "-q", "-N", "400000", "/tmp/disk", "1G")
    for directory in [ROOT, RUNTIME, "/dev/disk/by-id"]:
        os.makedirs(directory)
    attach()
    write(f"{ROOT}/encrypted/key", "")
    write(f"{ROOT}/encrypted/backup-key", json.dumps(KEY))


def setUpModule():
    run("ip", "link", "set", "lo", "up")
    mount_volume()
    write("/tmp/bin/fsfreeze", FSFREEZE)
    os.chmod("/tmp/bin/fsfreeze", 0o755)
    os.chmod("/srv", 0o1777)

    login = ["/etc/ennead/ca.pem", "/etc/ennead/key.pem"]
    write("/etc/ennead/volume-backup/secrets/passphrase", "phrase")
    write("/etc/ennead/volume-backup.json", json.dumps({"volumes": ["notes"], "retention_days": 1}))
    write("/etc/ennead/volumes.json", json.dumps({
        "node": "worker", "address": "127.0.0.1", "volumes": {"notes": {"id": "1", "size_gb": 10}}, "retention_days": 1,
        "repositories": [["first", "127.0.0.1"], ["second", "127.0.0.2"]], "login": login}))
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=node",
        "-addext", "subjectAltName=IP:127.0.0.1,IP:127.0.0.2", "-out", login[0], "-keyout", login[1])
    os.chmod(login[1], 0o644)
    serve_kubernetes(*login)

    run("install", "-d", "-o", USER, FIRST)
    task("prepare")
    run("cp", "-a", FIRST, SECOND)
    run("mount", "--mkdir", "--bind", FIRST, "/var/lib/pgbackrest/.volumes")
    for node, address in [(FIRST, "127.0.0.1"), (SECOND, "127.0.0.2")]:
        server = ["restic-rest-server", "--append-only", "--private-repos", "--path", node, "--listen", f"{address}:8433"]
        server += ["--tls", "--tls-cert", login[0], "--tls-key", login[1]]
        subprocess.Popen(server, user=USER, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait_until("both servers listen", lambda: run("ss", "-ltn").stdout.count(":8433") == 2)


class Tests(unittest.TestCase):
    def setUp(self):
        run("sh", "-c", f"rm -rf {DATA} {ROOT}/encrypted/too-slow {ROOT}/encrypted/restoring {RUNTIME}/wait.json /tmp/freezes;"
            f"rm -rf /var/cache/ennead-volumes {FIRST}/.cache;"
            f"find {FIRST}/notes/*/ {SECOND}/notes/*/ -type f ! -path '*/keys/*' -delete")
        write(f"{DATA}/database", "old")
        Kubernetes.has_stopped = False

    def test_unsynced_files_survive_a_power_cut_and_a_failed_flush_is_reported(self):
        self.addCleanup(run, "rm", "-f", f"{RUNTIME}/notes.flushed", f"{RUNTIME}/notes.write-error")
        daemon = subprocess.Popen(["ennead", "node", "volumes", "flush"])
        self.addCleanup(kill, daemon)
        run("sh", "-ec", "sync -f .; printf new > created; printf new > part; mv part renamed; printf new 1<> database", cwd=DATA)
        wait_for_flush()
        self.assertRegex(run("ennead", "node", "metrics", "--of", "volumes").stdout, r'unflushed_seconds{volume="notes"} \d')

        daemon.send_signal(signal.SIGSTOP)
        os.waitpid(daemon.pid, os.WUNTRACED)
        write(f"{DATA}/late", "lost")
        cut_power()
        daemon.send_signal(signal.SIGCONT)
        try:
            wait_until("the error is noted", lambda: os.path.exists(f"{RUNTIME}/notes.write-error"))
        finally:
            wait_until("it is unmounted", lambda: run("umount", ROOT, check=False).returncode == 0)
            attach()

        self.assertEqual(run("grep", "-r", "-H", "", ".", cwd=DATA).stdout.count(":new"), 3)
        self.assertEqual(run("cat", f"{DATA}/late", check=False).stdout, "")
        self.assertIn("Input/output error", json.loads(ennead("status").stdout)[0]["write_error"][1])
        self.assertIn("write_error_seconds", run("ennead", "node", "metrics", "--of", "volumes").stdout)

    def test_the_frozen_pass_leaves_unchanged_files_out_and_restores_to_its_moment(self):
        for directory in ["flat", "cold [*]", "moved/deep", "gone", "replaced"]:
            add_files(directory, 3000 if directory == "flat" else 100)
        write(f"{DATA}/cold [*]/text", "cold")
        write(f"{DATA}/flat/\udcff", "not UTF-8")
        back_up("""echo new > database; echo new > flat/1234; echo new > flat/2-new; rm flat/777 flat/"$(printf '\\377')"
            chmod 755 flat/55; mv moved elsewhere; rm -r gone replaced; ln -s /etc replaced""")
        moment, frozen = state(), backups()[-1]
        self.assertEqual((frozen["kind"], frozen["repositories"]), ("frozen", ["first", "second"]))
        visited = json.loads(run(*restic("snapshots", "--json", "--no-lock")).stdout)[-1]["summary"]["total_files_processed"]
        self.assertLess(visited, 1000)

        harm = "rm -r cold* flat/1* flat/29*; echo later | tee database flat/777 flat/2500 flat/2999-later gone"
        run("sh", "-ec", harm, cwd=DATA)
        self.assertIn("does not have /flat/777", restore(frozen, ["flat", "777"], check=False).stderr)
        restore(frozen, ["cold [*]", "text"])
        restore(frozen, ["flat"])
        self.assertEqual({it for it in state() ^ moment if "./flat" in it}, set())
        self.assertEqual([read(f"{DATA}/cold [*]/text"), read(f"{DATA}/database")], ["cold", "later\n"])

        # The second repository has only copies.
        os.rename(f"{FIRST}/notes/snapshots", f"{FIRST}/notes/away")
        restore(frozen)
        run("sh", "-c", "mkdir -p snapshots; mv away/* snapshots; rmdir away", cwd=f"{FIRST}/notes", user=USER)
        self.assertEqual(state() ^ moment, set())
        task("prove")

        # Frozen backups of the other form expire too.
        run(*restic("backup", "--tag=frozen", "--time=2020-01-01 00:00:00", "/etc/hostname"), user=USER)
        task("expire")
        self.assertEqual([it["kind"] for it in backups()][:2], ["live", "frozen"])

    def test_a_file_with_two_names_that_grows_between_the_passes_is_restored(self):
        add_files("flat", 2000)
        run("sh", "-ec", "head -c 12M /dev/urandom > log; ln log other", cwd=DATA)
        back_up("echo more >> log")
        moment = state()
        restore(backups()[-1])
        self.assertEqual(state() ^ moment, set())
        self.assertTrue(os.path.samefile(f"{DATA}/log", f"{DATA}/other"))

    def test_hourly_backups_do_not_repeat_a_pause_that_was_too_long(self):
        # A terabyte of holes.
        self.assertIn("only `live` backups", back_up("truncate -s 1T huge", check=False).stderr)
        os.remove(f"{DATA}/huge")

        write(f"{RUNTIME}/notes.unattended", "")
        back_up(check=False)
        self.assertEqual((read("/tmp/freezes"), [it["kind"] for it in backups()]), ("\n", ["live", "live"]))
        self.assertIn("only `live` backups", json.loads(ennead("status").stdout)[0]["backup_error"])

        back_up()
        write(f"{RUNTIME}/notes.unattended", "")
        back_up()

    def test_only_the_locks_of_dead_processes_are_removed(self):
        # A backup of root, whom the node's tasks may not signal.
        process = hold_lock("backup", "/etc/hostname", user="root")
        run("chown", "-R", USER, FIRST)
        task("unlock")
        self.assertEqual(len(locks()), 1)
        kill(process)
        run("touch", "-d", "-31 minutes", f"{FIRST}/notes/locks/{locks()[0]}")
        task("unlock")
        self.assertEqual(locks(), [])

        for name in ["unlock", "prepare"]:
            process = hold_lock("check")
            task(name)
            self.assertEqual(len(locks()), 1)
            kill(process)
            task(name)
            self.assertEqual(locks(), [])

    def test_a_restore_uses_another_repository_or_waits_with_its_applications_running(self):
        back_up()
        frozen = backups()[-1]
        kill(hold_lock("check"))
        write(f"{DATA}/database", "new")
        restore(frozen)
        self.assertEqual(read(f"{DATA}/database"), "old")

        Kubernetes.has_stopped = False
        second = hold_lock("check", node=SECOND)
        waiting = threading.Thread(target=restore, args=[frozen])
        waiting.start()
        wait_until("the restore waits", lambda: os.path.exists(f"{RUNTIME}/wait.json"))
        self.assertRegex(read(f"{RUNTIME}/wait.json"), r"the volume notes waits: first: the repository is locked by PID \d+ on")
        self.assertFalse(Kubernetes.has_stopped)
        task("unlock")
        waiting.join()
        self.assertTrue(Kubernetes.has_stopped)
        kill(second)

    def test_a_damaged_backup_stops_no_application(self):
        back_up()
        frozen = backups()[-1]
        for node in [FIRST, SECOND]:
            index = run(*restic("list", "index", "--no-lock", node=node)).stdout.split()
            packs = [pack for id in index for pack in json.loads(run(*restic("cat", "index", id, "--no-lock", node=node)).stdout)["packs"]]
            for id in [pack["id"] for pack in packs if pack["blobs"][0]["type"] == "data"]:
                with open(f"{node}/notes/data/{id[:2]}/{id}", "r+b") as file:
                    file.write(b"damage")

        write(f"{DATA}/database", "new")
        self.assertIn("nothing was changed", restore(frozen, check=False).stderr)
        self.assertFalse(Kubernetes.has_stopped)

    def test_a_new_passphrase_moves_the_backups_to_a_repository_that_the_old_one_does_not_open(self):
        back_up()
        path, before = "/etc/ennead/volume-backup/secrets/passphrase", len(os.listdir(f"{FIRST}/notes/snapshots"))
        self.addCleanup(write, path, "phrase")
        write(path, "third 3\nnever-used 2\nphrase")
        task("copy")

        self.assertEqual(run("find", f"{FIRST}/notes/data", f"{FIRST}/notes/snapshots", "-type", "f").stdout, "")
        moved = ["restic", "--no-cache", "--no-lock", "--repo", f"{FIRST}/notes.3"]
        self.assertEqual(run("env", f"RESTIC_PASSWORD={KEY}", *moved, "snapshots", check=False).returncode, 12)
        key = hashlib.sha256(b"volume notes\nthird").hexdigest()
        run("env", f"RESTIC_PASSWORD={key}.3", *moved, "check", "--read-data")
        self.assertEqual(len(os.listdir(f"{FIRST}/notes.3/snapshots")), before)
        self.assertGreater(before, 0)

    def test_a_node_copies_to_the_bucket_once_no_earlier_node_answers(self):
        # A directory stands in for the bucket.
        write("/tmp/bin/restic", '#!/bin/bash\nexec /usr/bin/restic "${@#s3:}"\n')
        os.chmod("/tmp/bin/restic", 0o755)
        self.addCleanup(os.remove, "/tmp/bin/restic")
        path = "/etc/ennead/volume-backup.json"
        self.addCleanup(write, path, read(path))
        write("/etc/ennead/volume-backup/secrets/bucket", "secret")
        back_up()

        def copy(earlier):
            bucket = dict(url="/tmp/bucket", region="", key="", is_in_lab=False, earlier_nodes=[dict(condition="tcp", address=earlier)])
            write(path, json.dumps(json.loads(read(path)) | {"bucket": bucket}))
            task("copy")

        copy("127.0.0.2:8433")
        self.assertFalse(os.path.exists("/tmp/bucket"))
        copy("127.0.0.3:8433")
        self.assertEqual(len(os.listdir("/tmp/bucket/notes/snapshots")), len(os.listdir(f"{FIRST}/notes/snapshots")))

    def test_the_weekly_test_restores_files_within_its_room(self):
        run("sh", "-ec", """truncate -s 200M large; for name in $(seq 8); do yes | head -c 20M > $name; done
            mkdir closed; echo text | tee closed/file unreadable; chmod 0 closed unreadable""", cwd=DATA)
        back_up()
        self.addCleanup(run, "umount", "/srv")
        run("mount", "-t", "tmpfs", "-o", "size=4k,mode=1777", "tmpfs", "/srv")
        self.assertIn("no space left", task("prove", check=False).stderr)

        run("mount", "-o", "remount,size=128M", "/srv")
        task("prove")
        self.assertEqual(os.listdir("/srv"), [])
        end = re.search(r'end_seconds{task="prove"} (\d+)', run("ennead", "node", "metrics", "--of", "volume-backup").stdout)
        self.assertLess(time.time() - int(end[1]), 3600)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
