"""Starts containers through the workers' wrapper of runc. `unshare` stands in for runc itself."""

import json
import os
import pathlib
import signal
import subprocess
import tempfile

RUNC = """#!/usr/bin/python3
import json, os, sys
args = json.load(open(sys.argv[3] + "/config.json"))["process"]["args"]
os.execvp("unshare", ["unshare", "--pid", "--fork", "--kill-child", *args])
"""
# Leaves an orphan, and waits until it has ended. Nobody can signal it once it has been reaped.
ORPHAN = """
import os, subprocess, time
orphan = int(subprocess.check_output("sleep 0.2 > /dev/null & echo $!", shell=True))
for _ in range(3000):
    try:
        os.kill(orphan, 0)
    except ProcessLookupError:
        raise SystemExit(7)
    time.sleep(0.01)
"""
INIT = "/ennead/init"

os.makedirs("/ennead")
os.symlink("/usr/bin/tini-static", INIT)
pathlib.Path("/usr/local/bin/runc").write_text(RUNC)
os.chmod("/usr/local/bin/runc", 0o755)
os.environ["PATH"] = "/usr/local/bin:" + os.environ["PATH"]


def start(args, mounts=(INIT,), env=(), has_s6=False):
    bundle = pathlib.Path(tempfile.mkdtemp())
    config = {"process": {"args": args, "env": env}, "mounts": [{"destination": it} for it in mounts]}
    (bundle / "config.json").write_text(json.dumps(config, separators=(",", ":")))
    if has_s6:
        (bundle / "rootfs/package/admin").mkdir(parents=True)
        (bundle / "rootfs/package/admin/s6-overlay").symlink_to("s6-overlay-3.2.0.2")
    return subprocess.Popen(["sh", "/srv/runc", "create", "--bundle", bundle], stdout=subprocess.PIPE, text=True)


def is_first(shell="sh", **settings):
    return start([shell, "-c", "echo $$"], **settings).communicate()[0] == "1\n"


assert start(["python3", "-c", ORPHAN]).wait() == 7, "an orphan stays a zombie"

container = start(["sh", "-c", "echo started; exec sleep 30"])
container.stdout.readline()
os.kill(int(subprocess.check_output(["pgrep", "-P", str(container.pid)])), signal.SIGTERM)
assert container.wait() == 128 + signal.SIGTERM, "SIGTERM is ignored"

os.symlink("/bin/sh", "/init")
assert not is_first()
assert is_first("/init") and is_first(has_s6=True), "an image's own init is not the first process"
assert is_first(mounts=[], env=[f'A="destination":"{INIT}"']), "an image has asked for the init"
