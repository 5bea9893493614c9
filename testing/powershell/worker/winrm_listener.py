"""A WinRM listener for the stand-in host: testing/lab/src/client/winrm_host.py, with PowerShell as its only command."""

import contextlib
import secrets
import socket
from collections.abc import Callable, Iterator

import winrm_host  # type: ignore[import-not-found]  # pytest.ini has its directory.
from windows import Windows

PASSWORD = secrets.token_urlsafe()

# The listener would print a line for each request.
winrm_host.tell = lambda _: None


@contextlib.contextmanager
def listen(windows: Windows, **options: object) -> Iterator[tuple[dict, Callable[[], None]]]:
    """Yields the connection block of the host, and a function that breaks all connections. See `winrm_host.Options`."""
    connections: set[socket.socket] = set()

    class Handler(winrm_host.Handler):
        def handle(self) -> None:
            connections.add(self.connection)
            try:
                super().handle()
            finally:
                connections.discard(self.connection)

    def cut() -> None:
        for connection in list(connections):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def run(command: winrm_host.Command, _: str) -> int:
        # The listener creates shells only with this code page.
        return windows.run(command.line, {"WINDOWS_CODE_PAGE": "65001"}, command.read, command.say)

    settings = winrm_host.Options(password=PASSWORD, commands={"powershell.exe": run}, **options)
    with winrm_host.listening(settings, Handler) as port:
        yield {"winRM": {"address": "127.0.0.1", "port": port, "password": PASSWORD, "useNTLM": True}}, cut
