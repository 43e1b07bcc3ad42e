"""Prints the words that follow a mark in any block of a lab's disks and volumes, as a thief would search them."""

import contextlib
import glob
import os
import re
import sys

mark, lab = sys.argv[1:]
disks = glob.glob(f"{lab}/servers/*/disk*.img") + glob.glob(f"{lab}/volumes/*.img")
assert disks, f"{lab} has no disks"
found = set()
for disk in disks:
    descriptor, end = os.open(disk, os.O_RDONLY), 0
    # Seeking fails after the last data of a sparse file.
    with contextlib.suppress(OSError):
        while True:
            start = os.lseek(descriptor, end, os.SEEK_DATA)
            end = min(os.lseek(descriptor, start, os.SEEK_HOLE), start + 2**26)
            found.update(re.findall(f"{mark}(table|cache|log|key)".encode(), os.pread(descriptor, end - start + 64, start)))
for word in sorted(found):
    print(word.decode())
