"""An SSH listener for the stand-in host."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Coroutine, Iterator
from pathlib import Path
from typing import Any

import asyncssh  # type: ignore[import-not-found]  # The linters run without requirements.txt.
from launchpad import TIMEOUT
from windows import Windows


@contextlib.contextmanager
def listen(windows: Windows, key_path: Path, shell: str) -> Iterator[tuple[dict, Callable[[], None]]]:
    """Yields the connection block of the host, and a function that breaks all connections.

    The listener accepts only a new key, which it writes to `key_path`. `shell` is `cmd` or `powershell`.
    """
    key = asyncssh.generate_private_key("ssh-ed25519")
    key_path.touch(0o600)
    key.write_private_key(key_path)
    connections: list[asyncssh.SSHServerConnection] = []
    loop = asyncio.new_event_loop()

    def call(work: Coroutine) -> Any:
        return asyncio.run_coroutine_threadsafe(work, loop).result(TIMEOUT)

    async def session(client: asyncssh.SSHServerProcess) -> None:
        async def read() -> bytes:
            with contextlib.suppress(asyncssh.Error, asyncssh.SignalReceived, OSError):
                return await client.stdin.read(1 << 20)
            return b""

        async def write(name: str, piece: bytes) -> None:
            with contextlib.suppress(asyncssh.Error, OSError):
                getattr(client, name).write(piece)
                await getattr(client, name).drain()

        login = {"WINDOWS_SHELL": shell}
        status = await asyncio.to_thread(windows.run, client.command, login, lambda: call(read()), lambda *piece: call(write(*piece)))
        # `client.exit` sends only 8 bits of the status.
        client.channel._send_request(b"exit-status", status.to_bytes(4, "big"))
        client.close()

    async def start() -> asyncssh.SSHAcceptor:
        return await asyncssh.listen(
            "127.0.0.1",
            0,
            server_version="OpenSSH_for_Windows_9.5",
            server_host_keys=[asyncssh.generate_private_key("ssh-ed25519")],
            authorized_client_keys=asyncssh.import_authorized_keys(key.export_public_key().decode()),
            acceptor=connections.append,
            process_factory=session,
            encoding=None,
        )

    async def cut() -> None:
        while connections:
            connections.pop().abort()

    async def stop() -> None:
        server.close()
        await cut()
        await server.wait_closed()

    threading.Thread(target=loop.run_forever, daemon=True).start()
    server = call(start())
    try:
        ssh = {"address": "127.0.0.1", "port": server.get_port(), "user": "Administrator", "keyPath": str(key_path)}
        yield {"ssh": ssh}, lambda: call(cut())
    finally:
        call(stop())
