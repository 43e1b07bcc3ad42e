"""Follows the tutorial like a reader: tutorial.py PAGE ENNEAD, in an empty folder of a running lab.

It runs the commands of `console` blocks, and each must print the lines below it. It skips `sh` blocks, which need the
real cloud. Any other block belongs to the file that the paragraph before it names.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

IP_ADDRESS = r"\d+\.\d+\.\d+\.\d+"
PAGE, ENNEAD = map(Path, sys.argv[1:])


def run(command, shown):
    print(f"$ {command}", flush=True)
    if command.startswith("cd "):
        return os.chdir(command.removeprefix("cd "))
    # The address is set below. The scenario removes the lab itself, to see what that leaves.
    if command.startswith("ADDRESS=") or command == "ennead lab down":
        return
    if command.startswith("ennead drill "):
        # How long writes stop depends on this machine, so it must not decide the test.
        command += " --rto-limit 300"
    ended = subprocess.run(command, shell=True, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    print(ended.stdout, flush=True)
    assert ended.returncode == 0, f"`{command}` ended with {ended.returncode}"
    for line in shown:
        parts = re.split(rf"\.\.\.|{IP_ADDRESS}", line.strip())
        assert re.search(".+".join(map(re.escape, parts)), ended.stdout), f"`{command}` did not print: {line}"
    if address := re.search(rf"Public address: .*?({IP_ADDRESS})", ended.stdout):
        os.environ["ADDRESS"] = address[1]


def edit(paragraph, block):
    verb, name = re.search(r"(Save this as|[Aa]dd this to the end of|Change these lines in) `(.+?)`", paragraph).groups()
    file = Path(name)
    if verb == "Save this as":
        file.write_text(block)
    elif verb == "Change these lines in":
        for old, new in re.findall(r"^-(.*)\n\+(.*)", block, re.MULTILINE):
            assert old in file.read_text(), f"{name} lacks: {old}"
            file.write_text(file.read_text().replace(old, new))
    else:
        file.write_text(f"{file.read_text()}\n{block}")


os.environ["PATH"] = f"{ENNEAD.parent}:{os.environ['PATH']}"
blocks = re.findall(r"(.*?)\n\n```(\w+)\n(.*?)```", PAGE.read_text(), re.DOTALL)
for before, language, block in blocks:
    if language == "console":
        for step in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            command, *shown = step.splitlines()
            run(command, shown)
    elif language != "sh":
        edit(before.split("\n\n")[-1].replace("\n", " "), block)
assert 2 * len(blocks) == PAGE.read_text().count("```"), "a block was not recognized"
