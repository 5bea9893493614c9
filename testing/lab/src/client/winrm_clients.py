"""Runs commands on a host with pywinrm or pypsrp, and checks what comes back.

The host runs the programs of crates/rig/tests/winrm/program.rs.

usage: winrm_clients.py CLIENT LOGIN URL PASSWORD

CLIENT is `pywinrm` or `pypsrp`, and LOGIN one of `basic`, `ntlm` and, for pypsrp, `negotiate`. Ends with status 1 if an
answer is wrong, and with 3 if the host refuses the login.
"""

import sys
import urllib.parse
import warnings

USER = "Administrator"


def with_pywinrm(login, url, password):
    """Returns a function that runs a command, and one that ends its shell."""
    from winrm.exceptions import InvalidCredentialsError
    from winrm.protocol import Protocol

    host = Protocol(
        url + "/wsman",
        transport=login,
        username=USER,
        password=password,
        server_cert_validation="ignore",
        operation_timeout_sec=1,
        read_timeout_sec=10,
    )
    try:
        shell = host.open_shell(codepage=65001)
    except InvalidCredentialsError:
        sys.exit(3)

    def run(name, arguments, data):
        command = host.run_command(shell, name, arguments, console_mode_stdin=False)
        if data:
            host.send_command_input(shell, command, data, end=True)
        answer = host.get_command_output(shell, command)
        # Also checks that the answer names the request.
        host.cleanup_command(shell, command)
        return answer

    return run, lambda: host.close_shell(shell)


def with_pypsrp(login, url, password):
    """As above."""
    from pypsrp.exceptions import AuthenticationError
    from pypsrp.shell import Process, SignalCode, WinRS
    from pypsrp.wsman import WSMan

    place = urllib.parse.urlsplit(url)
    host = WSMan(
        place.hostname,
        port=place.port,
        ssl=place.scheme == "https",
        cert_validation=False,
        username=USER,
        password=password,
        auth=login,
        # A login with the password cannot encrypt.
        encryption="never" if login == "basic" else "auto",
        operation_timeout=1,
        read_timeout=10,
    )
    shell = WinRS(host, codepage=65001)
    try:
        shell.open()
    except AuthenticationError:
        sys.exit(3)

    def run(name, arguments, data):
        process = Process(shell, name, arguments)
        process.begin_invoke()
        if data:
            process.send(data, end=True)
        process.end_invoke()
        process.signal(SignalCode.TERMINATE)
        return process.stdout, process.stderr, process.rc

    return run, shell.close


def main():
    client, login, url, password = sys.argv[1:]
    if login == "basic":
        # As text it would be sent in Latin-1.
        password = password.encode()
    # The certificate of the host is not what is tested.
    warnings.simplefilter("ignore")
    run, close = {"pywinrm": with_pywinrm, "pypsrp": with_pypsrp}[client](login, url, password)
    data = bytes(range(256)) * 200
    for name, arguments, given, expected in [
        ("say", ["it's", "here: \u00fc \u4e16 <&>"], b"", ("it's here: \u00fc \u4e16 <&>".encode(), 0)),
        ("copy", [], data, (data, 0)),
        ("large", ["1000000"], b"", (b"0123456789abcdef" * 62500, 0)),
        # Longer than a request may take.
        ("silent", ["1.5"], b"", (b"at last", 0)),
        ("fail", ["3010"], b"", (b"", 3010)),
        ("unheard-of", [], b"", (b"", 9009)),
    ]:
        stdout, stderr, status = run(name, arguments, given)
        if (stdout, status) != expected:
            sys.exit(f"{name}: {stdout[:200]!r} {stderr[:200]!r} {status}")
        if bool(stderr) != bool(status):
            sys.exit(f"{name}: {stderr!r} with status {status}")
    close()


if __name__ == "__main__":
    main()
