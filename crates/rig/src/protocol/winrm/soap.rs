//! Encodes WinRM requests and decodes the responses (MS-WSMV).

use std::borrow::Cow;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roxmltree::{Document, Node};

const SHELL: &str = "http://schemas.microsoft.com/wbem/wsman/1/windows/shell";
const TRANSFER: &str = "http://schemas.xmlsoap.org/ws/2004/09/transfer";

/// Maximum response size. Matches the default used by Windows and other clients.
const MAX_RESPONSE: u32 = 153_600;

/// Idle timeout of a shell. If launchpad is killed, its shells count against the user's quota until
/// they expire.
const SHELL_IDLE: Duration = Duration::from_secs(900);

/// A WinRM operation.
#[derive(Debug, Clone, Copy)]
pub(super) enum Request<'a> {
    /// Create a shell.
    Create,
    /// Run a command line.
    Command { shell: &'a str, line: &'a str },
    /// Send input to a command.
    Send {
        shell: &'a str,
        command: &'a str,
        input: &'a [u8],
        is_end: bool,
    },
    /// Wait for output from a command.
    Receive { shell: &'a str, command: &'a str },
    /// Interrupt or terminate a command.
    Signal {
        shell: &'a str,
        command: &'a str,
        signal: Signal,
    },
    /// Delete a shell and terminate its commands.
    Delete { shell: &'a str },
}

/// A signal that stops a command.
#[derive(Debug, Clone, Copy)]
pub(super) enum Signal {
    /// Equivalent to Ctrl-C.
    Interrupt,
    /// Kills a running command, or releases the resources of a finished command.
    Terminate,
}

/// The header values shared by all messages to a host.
#[derive(Debug, Clone)]
pub(super) struct Envelopes {
    /// The URL of the host's WinRM service.
    to: String,
    /// The session id, which correlates this client's messages.
    session: String,
}

impl Envelopes {
    pub(super) fn new(to: String) -> Self {
        Self {
            to,
            session: new_id(),
        }
    }

    /// Serialises a request. The host must respond within `limit`, if necessary with a timeout
    /// fault.
    pub(super) fn write(&self, request: Request<'_>, limit: Duration) -> String {
        let (to, session, id) = (escaped(&self.to), &self.session, new_id());
        let (action, shell) = request.action();
        let selector = shell.map_or_else(String::new, |shell| {
            let shell = escaped(shell);
            format!(
                r#"<w:SelectorSet><w:Selector Name="ShellId">{shell}</w:Selector></w:SelectorSet>"#
            )
        });
        let options = options(request);
        let body = request.body();
        let seconds = limit.as_secs();
        format!(
            r#"<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:a="http://schemas.xmlsoap.org/ws/2004/08/addressing" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd" xmlns:p="http://schemas.microsoft.com/wbem/wsman/1/wsman.xsd" xmlns:rsp="{SHELL}"><s:Header><a:To>{to}</a:To><a:ReplyTo><a:Address s:mustUnderstand="true">http://schemas.xmlsoap.org/ws/2004/08/addressing/role/anonymous</a:Address></a:ReplyTo><a:Action s:mustUnderstand="true">{action}</a:Action><w:MaxEnvelopeSize s:mustUnderstand="true">{MAX_RESPONSE}</w:MaxEnvelopeSize><a:MessageID>{id}</a:MessageID><w:Locale s:mustUnderstand="false" xml:lang="en-US"/><p:DataLocale s:mustUnderstand="false" xml:lang="en-US"/><p:SessionId s:mustUnderstand="false">{session}</p:SessionId><w:OperationTimeout>PT{seconds}S</w:OperationTimeout><w:ResourceURI s:mustUnderstand="true">{SHELL}/cmd</w:ResourceURI>{selector}{options}</s:Header><s:Body>{body}</s:Body></s:Envelope>"#
        )
    }
}

/// Returns a random UUID for use as a message or session id.
fn new_id() -> String {
    let bits = rand::random::<u128>() & !(0xf << 76) & !(0b11 << 62) | (4 << 76) | (0b10 << 62);
    let hex = format!("{bits:032X}");
    let parts = [
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    ];
    format!("uuid:{}", parts.join("-"))
}

impl Request<'_> {
    /// Returns the action URI, and the id of the shell that the request applies to.
    fn action(&self) -> (String, Option<&str>) {
        match self {
            Self::Create => (format!("{TRANSFER}/Create"), None),
            Self::Command { shell, .. } => (format!("{SHELL}/Command"), Some(shell)),
            Self::Send { shell, .. } => (format!("{SHELL}/Send"), Some(shell)),
            Self::Receive { shell, .. } => (format!("{SHELL}/Receive"), Some(shell)),
            Self::Signal { shell, .. } => (format!("{SHELL}/Signal"), Some(shell)),
            Self::Delete { shell } => (format!("{TRANSFER}/Delete"), Some(shell)),
        }
    }

    fn body(&self) -> String {
        match self {
            Self::Create => format!(
                "<rsp:Shell><rsp:InputStreams>stdin</rsp:InputStreams><rsp:OutputStreams>stdout \
                 stderr</rsp:OutputStreams><rsp:IdleTimeOut>PT{}S</rsp:IdleTimeOut></rsp:Shell>",
                SHELL_IDLE.as_secs()
            ),
            Self::Command { line, .. } => format!(
                "<rsp:CommandLine><rsp:Command>{}</rsp:Command></rsp:CommandLine>",
                escaped(line)
            ),
            Self::Send {
                command,
                input,
                is_end,
                ..
            } => {
                let end = if *is_end { r#" End="true""# } else { "" };
                format!(
                    r#"<rsp:Send><rsp:Stream Name="stdin" CommandId="{}"{end}>{}</rsp:Stream></rsp:Send>"#,
                    escaped(command),
                    STANDARD.encode(input)
                )
            }
            Self::Receive { command, .. } => format!(
                r#"<rsp:Receive><rsp:DesiredStream CommandId="{}">stdout stderr</rsp:DesiredStream></rsp:Receive>"#,
                escaped(command)
            ),
            Self::Signal {
                command, signal, ..
            } => {
                let code = match signal {
                    Signal::Interrupt => "ctrl_c",
                    Signal::Terminate => "terminate",
                };
                format!(
                    r#"<rsp:Signal CommandId="{}"><rsp:Code>{SHELL}/signal/{code}</rsp:Code></rsp:Signal>"#,
                    escaped(command)
                )
            }
            Self::Delete { .. } => String::new(),
        }
    }
}

/// Returns the option set of a request. Hosts ignore options that are not in the SOAP header.
fn options(request: Request<'_>) -> String {
    let options: &[(&str, &str)] = match request {
        // Request UTF-8 output, and load the profile to get the user's PATH.
        Request::Create => &[("WINRS_NOPROFILE", "FALSE"), ("WINRS_CODEPAGE", "65001")],
        // Use a pipe for input, because a console has no EOF.
        Request::Command { .. } => &[
            ("WINRS_CONSOLEMODE_STDIN", "FALSE"),
            ("WINRS_SKIP_CMD_SHELL", "FALSE"),
        ],
        _ => return String::new(),
    };
    let options = options
        .iter()
        .map(|(name, value)| format!(r#"<w:Option Name="{name}">{value}</w:Option>"#));
    format!("<w:OptionSet>{}</w:OptionSet>", options.collect::<String>())
}

/// Escapes text for XML. Control characters that XML cannot represent are dropped.
fn escaped(text: &str) -> Cow<'_, str> {
    let is_special = |c: char| matches!(c, '&' | '<' | '>' | '"') || (c < ' ' && c != '\t');
    if !text.contains(is_special) {
        return Cow::Borrowed(text);
    }
    let mut written = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        match c {
            '&' => written.push_str("&amp;"),
            '<' => written.push_str("&lt;"),
            '>' => written.push_str("&gt;"),
            '"' => written.push_str("&quot;"),
            '\r' => written.push_str("&#13;"),
            '\n' => written.push_str("&#10;"),
            c if c < ' ' && c != '\t' => {}
            c => written.push(c),
        }
    }
    Cow::Owned(written)
}

/// A response that is malformed or lacks a required element.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("its answer has no {missing}")]
pub(super) struct InvalidResponse {
    missing: &'static str,
}

/// A SOAP fault returned by a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Fault {
    /// The Windows error code.
    pub(super) code: Option<u32>,
    /// The fault subcode, such as `TimedOut`.
    pub(super) kind: String,
    pub(super) text: String,
}

impl Fault {
    /// Returns whether the operation timed out, for example because there was no output.
    pub(super) fn is_timeout(&self) -> bool {
        self.code == Some(2_150_858_793) || (self.code.is_none() && self.kind == "TimedOut")
    }

    /// Returns whether the shell or command no longer exists.
    pub(super) fn is_gone(&self) -> bool {
        self.code == Some(2_150_858_843)
    }

    /// Returns whether the user has reached the limit on shells.
    pub(super) fn is_shell_quota(&self) -> bool {
        self.code == Some(2_150_859_173)
    }

    /// Returns whether the user has reached the limit on commands. Windows counts a shell's
    /// commands until the shell is deleted.
    pub(super) fn is_operation_quota(&self) -> bool {
        self.code == Some(2_150_859_174)
    }

    /// Returns whether any quota is exceeded.
    pub(super) fn is_quota(&self) -> bool {
        self.is_shell_quota() || self.is_operation_quota() || self.kind == "QuotaLimit"
    }

    /// Returns whether the message exceeded the host's size limit.
    pub(super) fn is_too_large(&self) -> bool {
        self.kind == "EncodingLimit"
    }

    pub(super) fn is_access_denied(&self) -> bool {
        self.code == Some(5) || self.kind == "AccessDenied"
    }

    /// Parses a fault. Returns `None` if the response is not a fault.
    pub(super) fn read(answer: &str) -> Option<Self> {
        let document = Document::parse(answer).ok()?;
        let fault = find(document.root(), "Fault")?;
        let details = find(fault, "WSManFault");
        let kind = find(fault, "Subcode").and_then(|subcode| find(subcode, "Value"));
        let kind = kind.map(text_of).unwrap_or_default();
        let said = details.and_then(|details| find(details, "Message"));
        let said = said.or_else(|| find(fault, "Text")).map(text_of);
        Some(Self {
            code: details
                .and_then(|details| details.attribute("Code"))
                .and_then(|code| code.parse().ok()),
            kind: kind.rsplit(':').next().unwrap_or_default().to_owned(),
            text: said.unwrap_or_default(),
        })
    }
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.text.is_empty() {
            &self.kind
        } else {
            &self.text
        })?;
        self.code.map_or(Ok(()), |code| write!(f, " (code {code})"))
    }
}

fn find<'a, 'i>(node: Node<'a, 'i>, name: &str) -> Option<Node<'a, 'i>> {
    let mut all = node.descendants();
    all.find(|one| one.is_element() && one.tag_name().name() == name)
}

/// Returns the text of an element and its descendants, on one line.
fn text_of(node: Node<'_, '_>) -> String {
    let texts = node.descendants().filter(Node::is_text);
    let words = texts.flat_map(|one| one.text().unwrap_or_default().split_whitespace());
    words.collect::<Vec<_>>().join(" ")
}

/// Extracts the shell id from the response to `Create`.
pub(super) fn shell_of(answer: &str) -> Result<String, InvalidResponse> {
    let invalid = InvalidResponse { missing: "shell" };
    let document = Document::parse(answer).map_err(|_damaged| invalid.clone())?;
    let mut selectors = document.root().descendants().filter(|node| {
        node.tag_name().name() == "Selector" && node.attribute("Name") == Some("ShellId")
    });
    let found = selectors
        .next()
        .or_else(|| find(document.root(), "ShellId"));
    found
        .map(text_of)
        .filter(|id| !id.is_empty())
        .ok_or(invalid)
}

/// Extracts the command id from the response to `Command`.
pub(super) fn command_of(answer: &str) -> Result<String, InvalidResponse> {
    let invalid = InvalidResponse { missing: "command" };
    let document = Document::parse(answer).map_err(|_damaged| invalid.clone())?;
    let found = find(document.root(), "CommandId").map(text_of);
    found.filter(|id| !id.is_empty()).ok_or(invalid)
}

/// Output of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Output {
    pub(super) stdout: Vec<u8>,
    pub(super) stderr: Vec<u8>,
    /// The exit code, or `None` while the command is running.
    pub(super) status: Option<u32>,
}

/// Extracts the output and exit code from the response to `Receive`.
pub(super) fn output_of(answer: &str) -> Result<Output, InvalidResponse> {
    let invalid = |missing| InvalidResponse { missing };
    let document = Document::parse(answer).map_err(|_damaged| invalid("output"))?;
    let response = find(document.root(), "ReceiveResponse").ok_or(invalid("output"))?;
    let mut output = Output::default();
    for stream in response.children().filter(Node::is_element) {
        let into = match (stream.tag_name().name(), stream.attribute("Name")) {
            ("Stream", Some("stdout")) => &mut output.stdout,
            ("Stream", Some("stderr")) => &mut output.stderr,
            _ => continue,
        };
        let mut text = text_of(stream);
        text.retain(|c| c != ' ');
        let piece = STANDARD.decode(text);
        into.extend(piece.map_err(|_damaged| invalid("readable output"))?);
    }
    let state = find(response, "CommandState");
    let is_done = state
        .and_then(|state| state.attribute("State"))
        .is_some_and(|state| state.ends_with("/Done"));
    if is_done {
        let code = state.and_then(|state| find(state, "ExitCode")).map(text_of);
        // Exit codes are usually unsigned, but a .NET program may return -1.
        let code = code.and_then(|code| code.parse::<i64>().ok());
        let code = code.ok_or(invalid("exit code"))?;
        let low = code & i64::from(u32::MAX);
        output.status = Some(u32::try_from(low).map_err(|_wide| invalid("exit code"))?);
    }
    Ok(output)
}

#[cfg(test)]
mod tests;
