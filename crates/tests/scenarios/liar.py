"""Gives buildah an image that claims a false digest for its only layer: liar.py NAME CLAIM."""

import hashlib
import io
import json
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

name, claim = sys.argv[1:]
layer = io.BytesIO()
with tarfile.open(fileobj=layer, mode="w:gz") as archive:
    archive.addfile(tarfile.TarInfo("lie"))

with tempfile.TemporaryDirectory() as directory:

    def blob(kind, content):
        digest = hashlib.sha256(content).hexdigest()
        Path(directory, digest).write_bytes(content)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    config = {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [claim]}}
    manifest = {
        "schemaVersion": 2,
        "config": blob("config.v1+json", json.dumps(config).encode()),
        "layers": [blob("layer.v1.tar+gzip", layer.getvalue())],
    }
    Path(directory, "manifest.json").write_text(json.dumps(manifest))
    image = subprocess.check_output(["buildah", "pull", "--quiet", f"dir:{directory}"], text=True)
    subprocess.check_call(["buildah", "tag", image.strip(), name])
