"""Runs a program as on a system that is not like the servers: laptop.py PROGRAM ARGUMENT...

It is not root, cannot make anonymous files, and has no directory in memory. Needs a mount namespace of its own.
"""
import ctypes
import errno
import os
import struct
import subprocess
import sys

NOBODY = 65534
# Sources: asm/unistd_64.h, linux/filter.h, linux/seccomp.h and linux/prctl.h.
MEMFD_CREATE = 319
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
FAIL, ALLOW = 0x0005_0000, 0x7FFF_0000
SET_SECCOMP, MODE_FILTER = 22, 2

subprocess.run(["/bin/mount", "-t", "tmpfs", "-o", "ro", "tmpfs", "/dev/shm"], check=True)

steps = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, MEMFD_CREATE), (RETURN, 0, 0, FAIL | errno.ENOSYS), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
assert ctypes.CDLL(None).prctl(SET_SECCOMP, MODE_FILTER, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0

os.setgroups([])
os.setgid(NOBODY)
os.setuid(NOBODY)
os.execv(sys.argv[1], sys.argv[1:])
