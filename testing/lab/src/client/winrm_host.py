"""A host that speaks Windows Remote Management, for testing the client of launchpad.

It is no Windows: commands are functions below, the same as in crates/rig/tests/winrm/program.rs. Its logins are checked by
pyspnego, and its answers have the form of recorded ones. It is strict where Windows is, so that a wrong message is
seen.

usage: winrm_host.py [--https CERTIFICATE KEY] [--allow-unencrypted] [--basic] [--shells N] [--operations N]
                     [--envelope BYTES]

It prints its port, and then what happens, a line each. testing/powershell/worker imports it, and passes its own password
and commands to `listening`.
"""

import argparse
import base64
import contextlib
import dataclasses
import hashlib
import http.server
import os
import re
import ssl
import struct
import sys
import tempfile
import threading
import time
import uuid
import xml.etree.ElementTree as ElementTree
from xml.sax.saxutils import escape

from cryptography import x509

S = "http://www.w3.org/2003/05/soap-envelope"
A = "http://schemas.xmlsoap.org/ws/2004/08/addressing"
W = "http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"
P = "http://schemas.microsoft.com/wbem/wsman/1/wsman.xsd"
X = "http://schemas.xmlsoap.org/ws/2004/09/transfer"
RSP = "http://schemas.microsoft.com/wbem/wsman/1/windows/shell"
FAULT = "http://schemas.dmtf.org/wbem/wsman/1/wsman/fault"

DOMAIN, USER, PASSWORD = "WIN-1", "Administrator", "pass w\u00f6rd&1"
BOUNDARY = b"--Encrypted Boundary"
MUTUAL = "http://schemas.dmtf.org/wbem/wsman/1/wsman/secprofile/https/mutual"

lock = threading.Lock()
shells = {}
operations = 0


def tell(what):
    print(what, flush=True)


class Fault(Exception):
    def __init__(self, code, subcode, number, text):
        super().__init__(text)
        self.code, self.subcode, self.number, self.text = code, subcode, number, text


def gone(what):
    text = f"The Windows Remote Shell received a request to perform an operation on a {what} identifier that does not exist."
    return Fault("s:Sender", "w:InvalidSelectors", 2150858843, text)


def schema(text):
    return Fault("s:Sender", "w:SchemaValidationError", 2150858817, text)


class Command:
    """A command that runs: a function with a pipe on each side."""

    def __init__(self, line, has_console, commands):
        self.changed = threading.Condition()
        self.input, self.is_input_over = bytearray(), False
        self.output = []
        self.status = None
        self.signals = []
        self.has_console = has_console
        self.line = line
        self.commands = commands
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        word, _, rest = self.line.partition(" ")
        work = self.commands.get(word)
        if work is None:
            self.say("stderr", f"'{word}' is not recognized as an internal or external command,\r\n")
            status = 9009
        else:
            status = work(self, rest)
        with self.changed:
            self.status = status
            self.changed.notify_all()

    def say(self, stream, data):
        data = data.encode() if isinstance(data, str) else data
        with self.changed:
            self.output.append((stream, data))
            self.changed.notify_all()

    def read(self):
        """Returns a piece of the input; nothing at its end, which a console never has."""
        with self.changed:
            self.changed.wait_for(
                lambda: self.input or (self.is_input_over and not self.has_console) or self.signals
            )
            piece = bytes(self.input)
            self.input.clear()
            return piece


def copy(command, _):
    while piece := command.read():
        command.say("stdout", piece)
    return 0


def digest(command, _):
    total, length = hashlib.sha256(), 0
    while piece := command.read():
        total.update(piece)
        length += len(piece)
    command.say("stdout", f"{length} {total.hexdigest()}")
    return 0


def say(command, text):
    command.say("stdout", text)
    return 0


def fail(command, status):
    head, body = "#< CLIXML\r\n", (
        '<Objs Version="1.1.0.1" xmlns="http://schemas.microsoft.com/powershell/2004/04">'
        '<S S="Error">it &lt;failed&gt;_x000D__x000A_</S></Objs>'
    )
    # Windows sends the mark alone.
    command.say("stderr", head)
    command.say("stderr", body)
    return int(status)


def large(command, length):
    left = int(length)
    while left > 0:
        piece = b"0123456789abcdef" * 256
        command.say("stdout", piece[:left])
        left -= len(piece)
    return 0


def silent(command, seconds):
    time.sleep(float(seconds))
    command.say("stdout", "at last")
    return 0


def wait(command, _):
    """Runs until a signal ends it, as most programs do."""
    command.say("stdout", "ready")
    with command.changed:
        command.changed.wait_for(lambda: command.signals)
    return 3221225786


def stubborn(command, _):
    """Takes no notice of Ctrl-C."""
    command.say("stdout", "ready")
    with command.changed:
        command.changed.wait_for(lambda: "terminate" in command.signals)
    return 1


COMMANDS = {
    "copy": copy,
    "digest": digest,
    "say": say,
    "fail": fail,
    "large": large,
    "silent": silent,
    "wait": wait,
    "stubborn": stubborn,
}


@dataclasses.dataclass
class Options:
    """The settings of a listener."""

    # The files of its certificate and its key.
    https: list | None = None
    # The file of the CA whose client certificates log in.
    client_ca: str | None = None
    # Whether the TLS handshake omits the request for a client certificate, as it does by default on Windows.
    asks_later: bool = False
    allow_unencrypted: bool = False
    basic: bool = False
    shells: int = 30
    operations: int = 1500
    envelope: int = 512_000
    password: str = PASSWORD
    commands: dict = dataclasses.field(default_factory=COMMANDS.copy)


def text_in(element, path, what):
    found = element.find(path)
    if found is None or not (found.text or "").strip():
        raise schema(f"the message has no {what}")
    return found.text.strip()


def seconds(text):
    found = re.fullmatch(r"PT(\d+(?:\.\d+)?)S", text)
    if not found:
        raise schema(f"{text} is no time")
    return float(found[1])


class Message:
    """A request, held against what has to be in it."""

    def __init__(self, text, options):
        try:
            root = ElementTree.fromstring(text)
        except ElementTree.ParseError as error:
            raise schema(str(error)) from error
        if root.tag != f"{{{S}}}Envelope" or [one.tag for one in root] != [f"{{{S}}}Header", f"{{{S}}}Body"]:
            raise schema("an envelope has a header and a body")
        self.header, self.body = root
        self.id = text_in(self.header, f"{{{A}}}MessageID", "MessageID")
        self.action = text_in(self.header, f"{{{A}}}Action", "Action")
        text_in(self.header, f"{{{A}}}To", "To")
        text_in(self.header, f"{{{A}}}ReplyTo/{{{A}}}Address", "ReplyTo")
        if text_in(self.header, f"{{{W}}}ResourceURI", "ResourceURI") != f"{RSP}/cmd":
            raise schema("the resource is not known")
        self.limit = seconds(text_in(self.header, f"{{{W}}}OperationTimeout", "OperationTimeout"))
        if len(text) > options.envelope:
            raise Fault("s:Sender", "w:EncodingLimit", 2150858889, "The request is too large.")

    def shell(self):
        name = text_in(self.header, f"{{{W}}}SelectorSet/{{{W}}}Selector[@Name='ShellId']", "ShellId")
        if name not in shells:
            raise gone("shell")
        return name, shells[name]

    def option(self, name):
        found = self.header.find(f"{{{W}}}OptionSet/{{{W}}}Option[@Name='{name}']")
        return None if found is None else found.text.upper()


def create(message, options):
    if len(shells) >= options.shells:
        text = f"This user is allowed a maximum number of {options.shells} concurrent shells, which has been exceeded."
        raise Fault("s:Receiver", "w:InternalError", 2150859173, text)
    if message.option("WINRS_CODEPAGE") != "65001":
        raise schema("the output would not be UTF-8")
    name = str(uuid.uuid4()).upper()
    shells[name] = {}
    tell("shell made")
    return (
        f"<x:ResourceCreated><a:Address>http://localhost/wsman</a:Address><a:ReferenceParameters>"
        f"<w:ResourceURI>{RSP}/cmd</w:ResourceURI><w:SelectorSet><w:Selector Name=\"ShellId\">{name}"
        f"</w:Selector></w:SelectorSet></a:ReferenceParameters></x:ResourceCreated><rsp:Shell>"
        f"<rsp:ShellId>{name}</rsp:ShellId><rsp:Owner>{USER}</rsp:Owner></rsp:Shell>"
    )


def start(message, options):
    global operations
    _, commands = message.shell()
    if operations >= options.operations:
        text = f"This user is allowed a maximum number of {options.operations} concurrent operations, which has been exceeded."
        raise Fault("s:Receiver", "w:InternalError", 2150859174, text)
    operations += 1
    line = " ".join(word.text for word in message.body.find(f"{{{RSP}}}CommandLine"))
    name = str(uuid.uuid4()).upper()
    commands[name] = Command(line, message.option("WINRS_CONSOLEMODE_STDIN") != "FALSE", options.commands)
    return f"<rsp:CommandResponse><rsp:CommandId>{name}</rsp:CommandId></rsp:CommandResponse>"


def command_of(message, element):
    _, commands = message.shell()
    if element is None or element.get("CommandId") not in commands:
        raise gone("command")
    return element.get("CommandId"), commands


def send(message, _):
    stream = message.body.find(f"{{{RSP}}}Send/{{{RSP}}}Stream")
    name, commands = command_of(message, stream)
    command = commands[name]
    with command.changed:
        if command.status is not None or command.is_input_over:
            raise Fault("s:Receiver", "w:InternalError", 2147942509, "The pipe has been ended.")
        command.input += base64.b64decode(stream.text or "", validate=True)
        command.is_input_over = stream.get("End", "").lower() in ("true", "1")
        command.changed.notify_all()
    return "<rsp:SendResponse/>"


def receive(message, _):
    name, commands = command_of(message, message.body.find(f"{{{RSP}}}Receive/{{{RSP}}}DesiredStream"))
    command = commands[name]
    with command.changed:
        if not command.changed.wait_for(lambda: command.output or command.status is not None, message.limit):
            text = "The WS-Management service cannot complete the operation within the time specified in OperationTimeout.  "
            raise Fault("s:Receiver", "w:TimedOut", 2150858793, text)
        said, size = [], 0
        while command.output and size < 100_000:
            stream, data = command.output.pop(0)
            size += len(data)
            text = base64.b64encode(data).decode()
            said.append(f'<rsp:Stream Name="{stream}" CommandId="{name}">{text}</rsp:Stream>')
        is_done = command.status is not None and not command.output
        state, status = "Running", ""
        if is_done:
            state, status = "Done", f"<rsp:ExitCode>{command.status}</rsp:ExitCode>"
            ends = ('stdout', 'stderr')
            said += [f'<rsp:Stream Name="{end}" CommandId="{name}" End="true"></rsp:Stream>' for end in ends]
    said.append(f'<rsp:CommandState CommandId="{name}" State="{RSP}/CommandState/{state}">{status}</rsp:CommandState>')
    return f"<rsp:ReceiveResponse>{''.join(said)}</rsp:ReceiveResponse>"


def signal(message, _):
    element = message.body.find(f"{{{RSP}}}Signal")
    name, commands = command_of(message, element)
    code = text_in(element, f"{{{RSP}}}Code", "Code").rsplit("/", 1)[1].lower()
    command = commands[name]
    with command.changed:
        command.signals.append(code)
        command.changed.notify_all()
    did = "terminated" if code == "terminate" else "interrupted"
    tell(f"{did if command.status is None else 'freed'} {command.line}")
    if code == "terminate":
        del commands[name]
    return "<rsp:SignalResponse/>"


def delete(message, _):
    global operations
    name, commands = message.shell()
    for command in commands.values():
        with command.changed:
            command.signals.append("terminate")
            command.changed.notify_all()
    del shells[name]
    operations = 0
    tell("shell deleted")
    return ""


ACTIONS = {
    f"{X}/Create": create,
    f"{RSP}/Command": start,
    f"{RSP}/Send": send,
    f"{RSP}/Receive": receive,
    f"{RSP}/Signal": signal,
    f"{X}/Delete": delete,
}


def answer(text, options):
    """Returns the status and the text of an answer."""
    message = None
    try:
        message = Message(text, options)
        action = ACTIONS.get(message.action)
        if action is None:
            raise schema("the action is not known")
        if action is receive:
            body = action(message, options)
        else:
            with lock:
                body = action(message, options)
        status, action = 200, f"{message.action}Response"
    except Fault as fault:
        tell(f"fault {fault.text}")
        status, action = 500, FAULT
        body = (
            f"<s:Fault><s:Code><s:Value>{fault.code}</s:Value><s:Subcode><s:Value>{fault.subcode}</s:Value>"
            f"</s:Subcode></s:Code><s:Reason><s:Text xml:lang=\"en-US\">{escape(fault.text)}</s:Text></s:Reason>"
            f"<s:Detail><f:WSManFault xmlns:f=\"http://schemas.microsoft.com/wbem/wsman/1/wsmanfault\" "
            f"Code=\"{fault.number}\" Machine=\"win-1\"><f:Message>{escape(fault.text)}</f:Message>"
            f"</f:WSManFault></s:Detail></s:Fault>"
        )
    return status, (
        f'<s:Envelope xml:lang="en-US" xmlns:s="{S}" xmlns:a="{A}" xmlns:x="{X}" xmlns:w="{W}" xmlns:rsp="{RSP}" '
        f'xmlns:p="{P}"><s:Header><a:Action>{action}</a:Action><a:MessageID>uuid:{uuid.uuid4()}</a:MessageID>'
        f"<a:To>{A}/role/anonymous</a:To><a:RelatesTo>{message.id if message else ''}</a:RelatesTo></s:Header>"
        f"<s:Body>{body}</s:Body></s:Envelope>"
    )


def unsealed(context, body):
    """Takes an encrypted message apart, as the service does: to the byte."""
    parts = body.split(BOUNDARY)
    if len(parts) != 4 or parts[0] or parts[3] != b"--\r\n":
        return None
    head, data = parts[1], parts[2]
    prefix = b"\r\n\tContent-Type: application/octet-stream\r\n"
    kind = b"\r\n\tContent-Type: application/HTTP-SPNEGO-session-encrypted\r\n"
    if not head.startswith(kind) or not data.startswith(prefix):
        return None
    data = data[len(prefix) :]
    size = struct.unpack("<I", data[:4])[0]
    text = context.unwrap_winrm(data[4 : 4 + size], data[4 + size :])
    length = re.search(rb"\r\n\tOriginalContent: type=application/soap\+xml;charset=UTF-8;Length=(\d+)\r\n$", head)
    return text if length and int(length[1]) == len(text) else None


def sealed(context, text):
    header, data, _ = context.wrap_winrm(text)
    head = (
        f"--Encrypted Boundary\r\n\tContent-Type: application/HTTP-SPNEGO-session-encrypted\r\n"
        f"\tOriginalContent: type=application/soap+xml;charset=UTF-8;Length={len(text)}\r\n"
        f"--Encrypted Boundary\r\n\tContent-Type: application/octet-stream\r\n"
    )
    return head.encode() + struct.pack("<I", len(header)) + header + data + BOUNDARY + b"--\r\n"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    context = None

    def log_message(self, *_):
        pass

    def reply(self, status, body=b"", kind="application/soap+xml;charset=UTF-8", offers=()):
        self.send_response(status)
        for offer in offers:
            self.send_header("WWW-Authenticate", offer)
        if body:
            self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def refuse(self):
        basic = ['Basic realm="WSMAN"'] if self.server.options.basic else []
        self.reply(401, offers=["Negotiate", *basic])

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path != "/wsman":
            return self.reply(404)
        kind, token = (self.headers.get("Authorization", "").split(" ", 1) + [""])[:2]
        if kind == "Negotiate":
            return self.negotiate(base64.b64decode(token))
        if kind == MUTUAL:
            is_right = self.server.options.client_ca and self.connection.getpeercert()
            tell(f"login {'accepted' if is_right else 'refused'}")
            if not is_right:
                return self.refuse()
        elif kind == "Basic":
            wanted = base64.b64encode(f"{USER}:{self.server.options.password}".encode()).decode()
            is_right = self.server.options.basic and token == wanted
            tell(f"login {'accepted' if is_right else 'refused'}")
            if not is_right:
                return self.refuse()
        elif self.context is None or not self.context.complete:
            return self.refuse()
        options = self.server.options
        if self.headers["Content-Type"].startswith("multipart/encrypted"):
            text = unsealed(self.context, body) if self.context else None
            if text is None:
                tell("fault an encrypted message is damaged")
                return self.reply(400)
            status, text = answer(text, options)
            kind = 'multipart/encrypted;protocol="application/HTTP-SPNEGO-session-encrypted";boundary="Encrypted Boundary"'
            return self.reply(status, sealed(self.context, text.encode()), kind)
        if not (options.https or options.allow_unencrypted):
            return self.reply(500)
        status, text = answer(body, options)
        self.reply(status, text.encode())

    def negotiate(self, token):
        import spnego
        from spnego.channel_bindings import GssChannelBindings

        if self.context is None or self.context.complete:
            bindings = None
            if self.server.binding:
                bindings = GssChannelBindings(application_data=self.server.binding)
            request = spnego.ContextReq.integrity | spnego.ContextReq.confidentiality
            self.context = spnego.server(protocol="ntlm", channel_bindings=bindings, context_req=request)
        try:
            token = self.context.step(token)
        except spnego.exceptions.SpnegoError:
            tell("login refused")
            self.context = None
            return self.refuse()
        if self.context.complete:
            tell("login accepted")
            return self.reply(200)
        self.reply(401, offers=[f"Negotiate {base64.b64encode(token).decode()}"])


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def handle_error(self, request, address):
        # Clients may disconnect before they have read the response.
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, address)


@contextlib.contextmanager
def listening(options, handler=Handler):
    """Serves on a free port of the loopback interface, and yields the port. NTLM has one password for each process."""
    with tempfile.NamedTemporaryFile("w", suffix=".users") as users, Server(("127.0.0.1", 0), handler) as server:
        users.write(f"{DOMAIN}:{USER}:{options.password}\n:{USER}:{options.password}\n")
        users.flush()
        os.environ["NTLM_USER_FILE"] = users.name
        server.options = options
        server.binding = None
        if options.https:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*options.https)
            if options.client_ca:
                context.load_verify_locations(options.client_ca)
                context.verify_mode = ssl.CERT_REQUIRED
                context.post_handshake_auth = options.asks_later
            server.socket = context.wrap_socket(server.socket, server_side=True)
            with open(options.https[0], "rb") as file:
                certificate = x509.load_pem_x509_certificate(file.read())
            # RFC 5929 uses the hash function of the certificate's signature.
            server.binding = b"tls-server-end-point:" + certificate.fingerprint(certificate.signature_hash_algorithm)
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--https", nargs=2)
    parser.add_argument("--allow-unencrypted", action="store_true")
    parser.add_argument("--basic", action="store_true")
    parser.add_argument("--shells", type=int)
    parser.add_argument("--operations", type=int)
    parser.add_argument("--envelope", type=int)
    with listening(parser.parse_args(namespace=Options())) as port:
        tell(f"port {port}")
        # Exit with the parent process.
        sys.stdin.read()


if __name__ == "__main__":
    main()
