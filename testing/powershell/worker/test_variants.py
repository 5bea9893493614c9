"""Each kind of login, and each default shell: launchpad connects, and exit statuses arrive."""

import base64
import datetime
import ipaddress
import json

import pytest
import ssh_listener
import winrm_listener
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from fleet import WORKER
from launchpad import Launchpad


def certificate(stem):
    """Writes a self-signed certificate for the loopback address, and returns its path and that of its key."""
    key = rsa.generate_private_key(65537, 2048)
    name = x509.Name.from_rfc4514_string(f"CN={stem.name}")
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), now - day, now + day)
    names = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    pem = serialization.Encoding.PEM
    paths = stem.with_suffix(".pem"), stem.with_suffix(".key")
    paths[0].write_bytes(builder.add_extension(names, critical=False).sign(key, hashes.SHA256()).public_bytes(pem))
    paths[1].touch(0o600)
    paths[1].write_bytes(key.private_bytes(pem, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()))
    return [str(path) for path in paths]


def user_of(home, connection):
    return Launchpad(home, [{"name": WORKER, "role": "worker", **connection}])


def assert_statuses_arrive(user):
    for status in (0, 7, 3010):
        text = base64.b64encode(f"hostname; exit {status}".encode("utf-16-le")).decode()
        ran = user.run("exec", "-t", WORKER, "--output", "json", "--", "powershell.exe", "-EncodedCommand", text, status=None)
        result = json.loads(ran.stdout)
        assert (result["status"], result["stdout"].strip()) == (status, WORKER)
        assert bool(ran.status) == bool(status)


def assert_is_refused(user, windows, *words):
    ran = user.run("exec", "-t", WORKER, "--", "Set-Content", r"C:\refused.txt", "x", status=None)

    assert ran.status != 0
    assert [word for word in words if word not in ran.stderr] == []
    assert not windows.path(r"C:\refused.txt").exists()


class TestVariants:
    @pytest.mark.parametrize("shell", ["cmd", "powershell"])
    def test_ssh(self, windows, tmp_path, shell):
        with ssh_listener.listen(windows, tmp_path / "key", shell) as (connection, _):
            user = user_of(tmp_path, connection)

            assert_statuses_arrive(user)

            connection["ssh"]["keyPath"] = certificate(tmp_path / "other")[1]
            assert_is_refused(user, windows, "accepts none of the keys")

    @pytest.mark.parametrize("scheme", ["http", "https"])
    @pytest.mark.parametrize("login", ["basic", "ntlm"])
    def test_winrm_with_a_password(self, windows, tmp_path, login, scheme):
        https = certificate(tmp_path / "host") if scheme == "https" else None
        is_basic = login == "basic"
        with winrm_listener.listen(windows, https=https, basic=is_basic, allow_unencrypted=is_basic) as (connection, _):
            connection["winRM"] |= {"useNTLM": not is_basic} | ({"useHTTPS": True, "caCertPath": https[0]} if https else {})
            user = user_of(tmp_path, connection)

            assert_statuses_arrive(user)

            connection["winRM"]["password"] = "wrong"
            assert_is_refused(user, windows, "rejected the password")

    @pytest.mark.parametrize("asks", ["in_the_handshake", "later"])
    def test_winrm_with_a_client_certificate(self, windows, tmp_path, asks):
        https, client = certificate(tmp_path / "host"), certificate(tmp_path / "client")
        with winrm_listener.listen(windows, https=https, client_ca=client[0], asks_later=asks == "later") as (connection, _):
            keys = connection["winRM"]
            del keys["password"], keys["useNTLM"]
            keys |= {"useHTTPS": True, "caCertPath": https[0], "certPath": client[0], "keyPath": client[1]}
            user = user_of(tmp_path, connection)

            if asks == "later":
                assert_is_refused(user, windows, "netsh http update sslcert", "clientcertnegotiation=enable")
            else:
                assert_statuses_arrive(user)
