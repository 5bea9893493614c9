#!/usr/bin/env -S python3 -IS
"""Is `docker.exe` or the hook of a stand-in host, depending on its name, and forwards the call to bridge.rs."""

import json
import os
import socket
import sys

name, words = os.path.basename(sys.argv[0]), sys.argv[1:]
text = sys.stdin.buffer.read().decode() if "--password-stdin" in words else ""
body = json.dumps({"words": words, "input": text, "config": os.environ.get("DOCKER_CONFIG", "")}).encode()
with socket.socket(socket.AF_UNIX) as bridge:
    bridge.connect(os.environ["WINDOWS_ENGINE"])
    bridge.sendall(f"POST /{name} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
    status, output, errors = json.loads(bridge.makefile("rb").read().partition(b"\r\n\r\n")[2])
sys.stdout.write(output)
sys.stderr.write(errors)
sys.exit(status)
