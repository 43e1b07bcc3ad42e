#!/usr/bin/python3 -B
"""Written by ennead. Keeps folders encrypted, or on the volume: each is mounted from its home there.

disks prepare          mounts and grows the volume, creates or unlocks the encrypted folders; reads the recovery key
disks open             at boot: waits until all folders are mounted
disks move FOLDER...   copies folders to their homes, and restarts the programs that use them
disks at-home FOLDER..., disks observe
"""

import contextlib
import fcntl
import glob
import json
import os
import pwd
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from disk_keys import Problem, Safe, run, write

SETTINGS = json.loads(Path("/etc/ennead/disks.json").read_text())
DISK, VOLUME = Path("/var/lib/ennead-disk"), Path("/mnt/ennead-postgres")
DATABASE, JOURNAL, SCRATCH = "/var/lib/postgresql", "/var/log/journal", "/var/lib/ennead-scratch"
# For each folder its `home`. Until a move has ended, also `from`: where the data was before.
HOMES = Path("/var/lib/ennead/homes.json")
# They may write at any time, also if they have no file open right now.
WRITERS = {DATABASE: ["patroni"], "/var/lib/etcd": ["etcd", "kubernetes-etcd"], "/var/lib/valkey": ["valkey-server", "ennead-sentinel"]}
WHY, PROGRESS = Path("/run/ennead-disks-problem"), Path("/run/ennead-progress")


def homes():
    known = json.loads(HOMES.read_text()) if HOMES.exists() else {}
    # A node that has given up its database no longer needs the volume.
    is_left = not SETTINGS["has_database"] and not os.path.exists("/etc/systemd/system/patroni.service.d/ennead.conf")
    return {folder: entry for folder, entry in known.items() if not (folder == DATABASE and is_left)}


def note(folder, entry):
    write(HOMES, json.dumps(homes() | {folder: entry}, indent=1).encode())


def has_volume():
    """Data never moves back from a volume."""
    return bool(SETTINGS["volume_gb"]) or homes().get(DATABASE, {}).get("home", "").startswith(str(VOLUME))


def safes():
    return [Safe(root) for root in [DISK] + [VOLUME] * has_volume() if SETTINGS["encrypted"]]


def home_of(folder, encrypted=SETTINGS["encrypted"]):
    """Returns where a folder belongs; None if it stays where it is."""
    root = VOLUME if folder == DATABASE and has_volume() else DISK
    if encrypted or root == VOLUME:
        return root / ("encrypted" if encrypted else "plain") / folder[1:].replace("/", "-")
    return None


def is_mounted(folder, home):
    return os.path.exists(home) and os.path.exists(folder) and os.path.samefile(folder, home)


def is_at_home(folder):
    home = home_of(folder)
    return home is None or homes().get(folder) == {"home": str(home)} and is_mounted(folder, home)


@contextlib.contextmanager
def turn():
    with open("/run/ennead-disks.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def allow_encryption(device):
    if os.path.exists(device) and not re.search(rb"features:.* encrypt", run("tune2fs", "-l", device)):
        run("tune2fs", "-O", "encrypt", device)


def volume_device():
    devices = glob.glob("/dev/disk/by-id/scsi-0HC_Volume_*")
    if len(devices) != 1:
        raise Problem(f"the database needs its volume, but {len(devices)} are attached: `ennead up` attaches it")
    return devices[0]


def mount_volume():
    if has_volume() and not os.path.ismount(VOLUME):
        VOLUME.mkdir(exist_ok=True)
        allow_encryption(volume_device())
        run("mount", "-o", "discard", volume_device(), VOLUME)
        VOLUME.chmod(0o700)


def grow_volume():
    described = run("dumpe2fs", "-h", volume_device()).decode()
    count, size = (int(re.search(f"^Block {it}: +([0-9]+)", described, re.M)[1]) for it in ("count", "size"))
    device_bytes = int(run("blockdev", "--getsize64", volume_device()))
    if device_bytes < SETTINGS["volume_gb"] * 10**9:
        raise Problem("the volume has not grown yet: run the same command again")
    if device_bytes - count * size > 10**8:
        try:
            run("resize2fs", volume_device())
        except Problem:
            # The machine of a container may not allow it.
            if not os.path.exists("/run/systemd/container"):
                raise


def empty(descriptor):
    for entry in list(os.scandir(descriptor)):
        if entry.is_dir(follow_symlinks=False):
            shutil.rmtree(entry.name, dir_fd=descriptor)
        else:
            os.unlink(entry.name, dir_fd=descriptor)


def mount(folder):
    """Mounts a folder's home, and ends a move whose copy is complete."""
    entry = homes()[folder]
    home, source = Path(entry["home"]), entry.get("from")
    if not home.exists():
        if not source:
            raise Problem(f"{home} is gone, and with it the data of {folder}: `ennead replace` gives the node a new server")
        if not is_mounted(folder, source):
            run("mount", "--bind", source, folder)
        return
    is_plain = source == folder and not is_mounted(folder, home)
    covered = os.open(folder, os.O_RDONLY)
    if not is_mounted(folder, home):
        if source and source != folder and is_mounted(folder, source):
            run("umount", "--lazy", folder)
        run("mount", "--bind", home, folder)
    if is_plain:
        empty(covered)
        # No program can begin anew in it while its home is away.
        os.fchown(covered, 0, 0)
        os.fchmod(covered, 0)
    os.close(covered)
    if source:
        if source != folder:
            shutil.rmtree(source, ignore_errors=True)
        note(folder, {"home": str(home)})


def open_all(secret=None):
    mount_volume()
    for safe in safes():
        if safe.folder.exists():
            safe.unlock(SETTINGS["helpers"], secret)
    was_hidden = SCRATCH in homes() and not is_mounted(SCRATCH, homes()[SCRATCH]["home"])
    for folder in homes():
        mount(folder)
    if was_hidden and os.path.exists("/etc/tmpfiles.d/ennead-backup.conf"):
        # Restored copies end with a reboot.
        run("systemd-tmpfiles", "--remove", "--boot", "ennead-backup.conf")
    if JOURNAL in homes():
        run("systemctl", "start", "--no-block", "systemd-journal-flush.service")


def unit_of(process):
    found = re.search(r"/system[.]slice/(?:[^/\n]+[.]slice/)?([^/\n]+[.]service)", (process / "cgroup").read_text())
    return found and found[1]


def users(folder):
    """Returns the services that have files open in a folder, or mounts of their own there."""

    def mounts(process):
        return {tuple(line.split()[3:5]) for line in (process / "mountinfo").read_text().splitlines()}

    common, units = {point for _, point in mounts(Path("/proc/self"))}, set()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            paths = [it for pair in mounts(process) if pair[1] not in common for it in pair]
            for link in [process / "cwd", *(process / "fd").iterdir()]:
                with contextlib.suppress(OSError):
                    paths.append(os.readlink(link))
            if any(f"{path}/".startswith(f"{folder}/") for path in paths):
                units.add(unit_of(process))
    for unit in WRITERS.get(folder, []):
        if run("systemctl", "show", "--value", "--property=ActiveState", unit).strip() in (b"active", b"activating"):
            units.add(f"{unit}.service")
    return sorted(units - {None, "ssh.service", "systemd-journald.service", unit_of(Path("/proc/self"))})


def copy(source, target):
    options = ["-aHAXS", "--delete", "--modify-window=-1", "--info=progress2", "--no-inc-recursive", "-h"]
    with subprocess.Popen(["rsync", *options, f"{source}/", target], stdout=subprocess.PIPE, text=True) as rsync:
        for line in rsync.stdout:
            if source == DATABASE and (seen := re.match(r" *(\S+) +(\d+)% +\S+ +(\S+) *$", line)):
                PROGRESS.mkdir(exist_ok=True)
                (PROGRESS / "postgres").write_text(f"{seen[1]}B are moved ({seen[2]} %), {seen[3]} left")
    # 24: files vanished, because the program still runs.
    if rsync.returncode not in (0, 24):
        raise Problem(f"{source} could not be copied to {target}; is the disk full? Nothing has moved")


def forget_since(begun, source, target):
    """Removes copies that may be outdated although they have the size and time of their file."""
    for name in run("find", source, "-type", "f", "-newermt", "@" + str(begun - 2), "-printf", r"%P\0").split(b"\0"):
        with contextlib.suppress(OSError):
            (target / os.fsdecode(name)).unlink()


def drop_in(unit, setting):
    folder = Path(f"/etc/systemd/system/{unit}.d")
    folder.mkdir(mode=0o755, exist_ok=True)
    write(folder / "ennead-disks.conf", f"# Written by ennead.\n[Unit]\n{setting}\n".encode())


def inherit(home):
    """Prepares the database that an earlier server left on the volume. Returns where it is, unless at home."""
    found = next((it for it in (home, home_of(DATABASE, encrypted=False)) if it and it.exists()), None)
    if found and glob.glob(f"{DATABASE}/*/ennead/PG_VERSION"):
        raise Problem(f"this server has a database, and {found} has an older one: remove that folder")
    # Each server numbers its users anew.
    if found and found.stat().st_uid != pwd.getpwnam("postgres").pw_uid:
        run("chown", "-hR", "postgres:", found)
    return found if found != home else None


def move(folder):
    home, entry = home_of(folder), homes().get(folder, {})
    fresh, begun = home.with_name(f"{home.name}.new"), int(time.time())
    os.makedirs(folder, mode=0o755, exist_ok=True)
    home.parent.mkdir(exist_ok=True)
    if entry.get("home") != str(home):
        source = entry.get("from") or entry.get("home")
        if home.exists() and source:
            raise Problem(f"{home} has older data than {folder}: remove it")
        note(folder, {"home": str(home), "from": source or str(folder == DATABASE and inherit(home) or folder)})
    mount(folder)
    if is_at_home(folder):
        return
    used, free = int(run("du", "-sxB1", folder).split()[0]), shutil.disk_usage(home.parent).free
    if used > 0.9 * free and not fresh.exists():
        raise Problem(f"a copy of {folder} needs {used >> 20} MiB, but {free >> 20} MiB are free: enlarge the server or its volume")
    copy(folder, fresh)
    units = users(folder)
    for unit in units * (folder != JOURNAL):
        # After a power loss, it must not start on the old files.
        drop_in(unit, "After=ennead-disks.service")
    try:
        if units:
            run("systemctl", "stop", *units)
        if folder == JOURNAL:
            run("journalctl", "--relinquish-var")
        forget_since(begun, folder, fresh)
        copy(folder, fresh)
        run("sync", "-f", fresh)
        fresh.rename(home)
        run("sync", home.parent)
        mount(folder)
    finally:
        if home.exists() and not is_mounted(folder, home):
            home.rename(fresh)
        if folder == JOURNAL:
            run("journalctl", "--flush")
        # Not waited for: a member of a quorum may wait for nodes that wait for this one.
        if units:
            run("systemctl", "start", "--no-block", *units)
    if used > 2**20:
        # Lets the disk forget the blocks of the old files, where it can.
        subprocess.run(["fstrim", "--quiet-unsupported", DISK], check=False, capture_output=True)


def prepare(secret):
    DISK.mkdir(exist_ok=True)
    DISK.chmod(0o700)
    mount_volume()
    for safe in safes():
        if not safe.folder.exists():
            allow_encryption(run("findmnt", "-nvo", "SOURCE", "-T", safe.root).decode().split()[-1])
            safe.create(secret)
    open_all(secret)
    for safe in safes():
        safe.seal(SETTINGS["helpers"], secret)
    if SETTINGS["encrypted"] and not is_at_home(JOURNAL):
        # Until the node is unlocked, the journal stays in memory.
        drop_in("systemd-journal-flush.service", f"ConditionPathIsMountPoint={JOURNAL}")
        move(JOURNAL)
    if SETTINGS["volume_gb"]:
        grow_volume()


def wait_until_open():
    while True:
        try:
            with turn():
                open_all()
                return WHY.unlink(missing_ok=True)
        except (Problem, OSError) as problem:
            if not WHY.exists() or WHY.read_text() != str(problem):
                print(problem, flush=True)
                WHY.write_text(str(problem))
            time.sleep(2)


def observe():
    facts = {"encrypted": " ".join(it for it, entry in homes().items() if "/encrypted/" in entry["home"])}
    facts["folders"] = str(len(homes()))
    if os.path.ismount(VOLUME):
        space = shutil.disk_usage(VOLUME)
        facts["volume_used_percent"] = str(100 * space.used // (space.used + space.free))
    lacking = {it["name"] for safe in safes() if safe.is_open() for it in safe.lacking(SETTINGS["helpers"])}
    drift = [f"{name} cannot unlock it yet" for name in sorted(lacking)]
    for folder, entry in homes().items():
        if not WHY.exists() and not any(is_mounted(folder, path) for path in entry.values()):
            drift.append(f"{folder} is not mounted")
    print(json.dumps({"facts": facts, "drift": drift}))


def main(verb, *folders):
    if verb == "at-home":
        sys.exit(not all(map(is_at_home, folders)))
    if verb in ("prepare", "move"):
        with turn():
            if verb == "prepare":
                prepare(sys.stdin.buffer.read().strip())
            else:
                open_all()
                for folder in folders:
                    if not is_at_home(folder):
                        move(folder)
            WHY.unlink(missing_ok=True)
    else:
        {"open": wait_until_open, "observe": observe}[verb]()


try:
    main(*sys.argv[1:])
except (Problem, OSError) as error:
    sys.exit(str(error))
