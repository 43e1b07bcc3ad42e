"""Written by ennead. The encrypted folder of a file system, and the ways to its key.

The kernel encrypts (Documentation/filesystems/fscrypt.rst). Beside the folder is its key, sealed once with the recovery
key, and once by clevis for each helper: another node, whose tang must take part in unsealing it.
"""

import base64
import errno
import fcntl
import hashlib
import json
import os
import shutil
import socket
import subprocess
from pathlib import Path

# From linux/fscrypt.h.
ADD_KEY, SET_POLICY = 0xC0506617, 0x800C6613
KEY_BYTES, BY_IDENTIFIER = 64, 2
# Version 2, AES-256-XTS for contents, AES-256-CTS for names, which are padded to 32 bytes.
POLICY = bytes([2, 1, 4, 3, 0, 0, 0, 0])


class Problem(Exception):
    """A sentence for the operator."""


def run(*argv, **options):
    done = subprocess.run([str(it) for it in argv], capture_output=True, check=False, **options)
    if done.returncode:
        raise Problem(f"{argv[0]} failed: {done.stderr.decode(errors='replace').strip()[-300:]}")
    return done.stdout


def write(path, content):
    """Replaces a file so that it survives a power loss."""
    fresh = path.with_name(f".{path.name}")
    with open(fresh, "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    fresh.rename(path)
    run("sync", path.parent)


def ioctl(folder, request, argument):
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        return fcntl.ioctl(descriptor, request, argument)
    finally:
        os.close(descriptor)


def answers(helper):
    try:
        socket.create_connection((helper["address"], helper["port"]), timeout=2).close()
    except OSError:
        return False
    return True


def with_recovery_key(secret, verb, content):
    """Seals (enc) or unseals (dec). The secret is random, so a digest makes it a key."""
    digest = base64.urlsafe_b64encode(hashlib.sha256(secret).digest()).rstrip(b"=")
    with open(os.memfd_create("key"), "w") as key:
        json.dump({"kty": "oct", "alg": "A256KW", "k": digest.decode()}, key)
        key.flush()
        options = ["-I-", "-c"] if verb == "enc" else ["-i-"]
        path = f"/dev/fd/{key.fileno()}"
        return run("jose", "jwe", verb, *options, "-k", path, input=content, pass_fds=[key.fileno()])


class Safe:
    def __init__(self, root: Path):
        self.root, self.folder, self.seals = root, root / "encrypted", root / "seals"

    def is_open(self):
        return (self.folder / "key").exists()

    def add_key(self, key):
        """Gives the key to the kernel, and returns its identifier."""
        spec = BY_IDENTIFIER.to_bytes(4, "little") + bytes(36)
        return ioctl(self.root, ADD_KEY, spec + len(key).to_bytes(4, "little") + bytes(36) + key)[8:24]

    def create(self, secret):
        key, fresh = os.urandom(KEY_BYTES), self.root / "encrypted.new"
        for left in (fresh, self.seals):
            shutil.rmtree(left, ignore_errors=True)
            left.mkdir(mode=0o700)
        write(self.seals / "recovery", with_recovery_key(secret, "enc", key))
        try:
            ioctl(fresh, SET_POLICY, POLICY + self.add_key(key))
        except OSError as error:
            if error.errno not in (errno.EOPNOTSUPP, errno.ENOTTY):
                raise
            raise Problem(
                f"the file system of {self.root} cannot encrypt: it has to be ext4. In the lab, run "
                "`ennead lab up --own-disks`, then `ennead replace` for each node"
            ) from error
        write(fresh / "key", key)
        fresh.rename(self.folder)
        run("sync", self.root)

    def unlock(self, helpers, secret=None):
        if secret and not self.is_open():
            try:
                self.add_key(with_recovery_key(secret, "dec", (self.seals / "recovery").read_bytes()))
            except (Problem, OSError):
                pass  # After a rotation, only the helpers can unlock it.
        for helper in helpers:
            for seal in self.seals.glob(f"{helper['address']}-*"):
                if not self.is_open() and answers(helper):
                    try:
                        self.add_key(run("clevis", "decrypt", input=seal.read_bytes(), timeout=20))
                    except (Problem, OSError, subprocess.TimeoutExpired):
                        pass  # The next helper may do.
        if not self.is_open():
            names = ", ".join(helper["name"] for helper in helpers)
            then = "`ennead up` unlocks it with the recovery key"
            if secret:
                then = "the recovery key does not fit; if it was rotated, run `ennead up --allow-older` with the previous secrets"
            raise Problem(f"{self.root} is locked, and none of {names} could unlock it: {then}")

    def seal_of(self, helper):
        return self.seals / f"{helper['address']}-{hashlib.sha256(helper['generation'].encode()).hexdigest()[:12]}"

    def lacking(self, helpers):
        """Returns the helpers that answer, but cannot unlock it yet."""
        return [it for it in helpers if not self.seal_of(it).exists() and answers(it)]

    def seal(self, helpers, secret):
        key = (self.folder / "key").read_bytes()
        write(self.seals / "recovery", with_recovery_key(secret, "enc", key))
        for helper in self.lacking(helpers):
            pin = json.dumps({"url": f"http://{helper['address']}:{helper['port']}"})
            write(self.seal_of(helper), run("clevis", "encrypt", "tang", pin, "-y", input=key, timeout=60))
        wanted = {self.seal_of(helper) for helper in helpers}
        if not any(seal.exists() for seal in wanted):
            raise Problem("no other node answers, so this one could not start by itself: see `ennead status`")
        for seal in set(self.seals.glob("[0-9]*")) - wanted:
            seal.unlink()
