"""An image archive for `docker load`."""

import hashlib
import io
import json
import random
import tarfile


def archive(names: list[str], size: int) -> bytes:
    """Returns a Windows image with these names, and one layer of `size` random bytes. The engine checks its digest."""
    layer = tar({"Files/data": random.Random(0).randbytes(size)})
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}
    config = {"os": "windows", "architecture": "amd64", "rootfs": rootfs}
    manifest = [{"Config": "config.json", "Layers": ["layer.tar"], "RepoTags": names}]
    return tar({"manifest.json": json.dumps(manifest).encode(), "config.json": json.dumps(config).encode(), "layer.tar": layer})


def tar(files: dict[str, bytes]) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as packed:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            packed.addfile(member, io.BytesIO(data))
    return content.getvalue()
