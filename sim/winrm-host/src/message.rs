//! SOAP requests and responses. A request must have every element that Windows requires, in the correct position.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roxmltree::{Document, Node};

use crate::command::{ReceivedOutput, Stream};
use crate::fault::{self, Fault};

const SOAP: &str = "http://www.w3.org/2003/05/soap-envelope";
const ADDRESSING: &str = "http://schemas.xmlsoap.org/ws/2004/08/addressing";
const MANAGEMENT: &str = "http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd";
const TRANSFER: &str = "http://schemas.xmlsoap.org/ws/2004/09/transfer";
const SHELL: &str = "http://schemas.microsoft.com/wbem/wsman/1/windows/shell";
const FAULT: &str = "http://schemas.dmtf.org/wbem/wsman/1/wsman/fault";

/// The operation that a client requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Operation {
    Create {
        environment: Vec<(String, String)>,
        directory: Option<String>,
        idle: Option<Duration>,
    },
    Command {
        line: String,
    },
    /// Write to a command's stdin.
    Send {
        command: String,
        data: Vec<u8>,
        is_end: bool,
    },
    /// Read a command's output.
    Receive {
        command: String,
    },
    /// Stop a command (`ctrl_c`, `terminate`).
    Signal {
        command: String,
        code: String,
    },
    Delete,
}

/// A parsed SOAP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Request {
    /// The `MessageID`, which the response repeats in `RelatesTo`.
    pub(crate) id: String,
    /// The action URI.
    pub(crate) action: String,
    /// The `OperationTimeout`.
    pub(crate) limit: Duration,
    /// The maximum size of the response (`MaxEnvelopeSize`).
    pub(crate) largest_answer: usize,
    /// The `ShellId` selector; empty if absent.
    pub(crate) shell: String,
    /// The entries of the `OptionSet`.
    options: Vec<(String, String)>,
    pub(crate) ask: Operation,
}

/// Finds a child element by namespace and name.
fn child<'a, 'i>(node: Node<'a, 'i>, space: &str, name: &str) -> Option<Node<'a, 'i>> {
    let mut children = node.children();
    children.find(|child| child.has_tag_name((space, name)))
}

fn need<'a, 'i>(node: Node<'a, 'i>, space: &str, name: &str) -> Result<Node<'a, 'i>, Fault> {
    child(node, space, name).ok_or_else(|| fault::schema(&format!("there is no {name}")))
}

fn text(node: Node<'_, '_>) -> String {
    node.text().unwrap_or_default().trim().to_owned()
}

/// Parses an ISO 8601 duration, such as `PT1M20.5S`.
fn duration(text: &str) -> Result<Duration, Fault> {
    let wrong = || fault::schema(&format!("`{text}` is no duration"));
    let mut rest = text.strip_prefix("PT").ok_or_else(wrong)?;
    let mut seconds = 0.0;
    while let Some(end) = rest.find(|one: char| one.is_ascii_alphabetic()) {
        let number: f64 = rest[..end].parse().map_err(|_no_number| wrong())?;
        seconds += match &rest[end..=end] {
            "H" => number * 3600.0,
            "M" => number * 60.0,
            "S" => number,
            _ => return Err(wrong()),
        };
        rest = &rest[end + 1..];
    }
    Duration::try_from_secs_f64(seconds).map_err(|_out_of_range| wrong())
}

impl Request {
    pub(crate) fn parse(body: &[u8]) -> Result<Self, Fault> {
        let body = std::str::from_utf8(body).map_err(|error| fault::schema(&error.to_string()))?;
        let document = Document::parse(body).map_err(|error| fault::schema(&error.to_string()))?;
        let envelope = document.root_element();
        let parts: Vec<_> = envelope.children().filter(Node::is_element).collect();
        let [header, body] = parts[..] else {
            return Err(fault::schema("an envelope has a header and a body"));
        };
        let is_envelope = envelope.has_tag_name((SOAP, "Envelope"))
            && header.has_tag_name((SOAP, "Header"))
            && body.has_tag_name((SOAP, "Body"));
        if !is_envelope {
            return Err(fault::schema("it is no envelope"));
        }
        need(header, ADDRESSING, "To")?;
        need(need(header, ADDRESSING, "ReplyTo")?, ADDRESSING, "Address")?;
        if text(need(header, MANAGEMENT, "ResourceURI")?) != format!("{SHELL}/cmd") {
            return Err(fault::schema("the resource is not known"));
        }
        let action = text(need(header, ADDRESSING, "Action")?);
        let limit = child(header, MANAGEMENT, "OperationTimeout").map(text);
        let most = child(header, MANAGEMENT, "MaxEnvelopeSize").map(text);
        Ok(Self {
            id: text(need(header, ADDRESSING, "MessageID")?),
            limit: limit.map_or(Ok(Duration::from_secs(60)), |limit| duration(&limit))?,
            largest_answer: most.and_then(|most| most.parse().ok()).unwrap_or(153_600),
            shell: named(header, "SelectorSet", "Selector")
                .find(|(name, _)| name == "ShellId")
                .map_or_else(String::new, |(_, id)| id),
            options: named(header, "OptionSet", "Option").collect(),
            ask: Operation::parse(&action, body)?,
            action,
        })
    }

    pub(crate) fn is_on(&self, option: &str) -> bool {
        let mut options = self.options.iter();
        options.any(|(name, value)| name == option && value.eq_ignore_ascii_case("true"))
    }

    /// Returns the last segment of the action URI.
    pub(crate) fn name(&self) -> &str {
        self.action.rsplit('/').next().unwrap_or_default()
    }
}

/// Returns the named values of a set in the header.
fn named<'a>(
    header: Node<'a, '_>,
    set: &str,
    one: &'static str,
) -> impl Iterator<Item = (String, String)> + use<'a> {
    let values = child(header, MANAGEMENT, set).into_iter();
    let values = values.flat_map(|set| set.children().collect::<Vec<_>>());
    values
        .filter(move |value| value.has_tag_name((MANAGEMENT, one)))
        .map(|value| {
            let name = value.attribute("Name").unwrap_or_default();
            (name.to_owned(), text(value))
        })
}

impl Operation {
    fn parse(action: &str, body: Node<'_, '_>) -> Result<Self, Fault> {
        let of_shell = action.strip_prefix(SHELL);
        let of_transfer = action.strip_prefix(TRANSFER);
        Ok(match (of_shell, of_transfer) {
            (_, Some("/Create")) => Self::create(need(body, SHELL, "Shell")?)?,
            (_, Some("/Delete")) => Self::Delete,
            (Some("/Command"), _) => {
                let asked = need(body, SHELL, "CommandLine")?;
                let words = asked.children().filter(|child| {
                    child.has_tag_name((SHELL, "Command"))
                        || child.has_tag_name((SHELL, "Arguments"))
                });
                // Do not trim: whitespace is part of the command line.
                let words = words.map(|word| word.text().unwrap_or_default());
                Self::Command {
                    line: words.collect::<Vec<_>>().join(" "),
                }
            }
            (Some("/Send"), _) => {
                let stream = need(need(body, SHELL, "Send")?, SHELL, "Stream")?;
                let data: String = text(stream).split_whitespace().collect();
                let end = stream.attribute("End").unwrap_or_default();
                Self::Send {
                    command: stream.attribute("CommandId").unwrap_or_default().to_owned(),
                    data: STANDARD
                        .decode(data)
                        .map_err(|error| fault::schema(&error.to_string()))?,
                    is_end: end == "1" || end.eq_ignore_ascii_case("true"),
                }
            }
            (Some("/Receive"), _) => {
                let wanted = need(need(body, SHELL, "Receive")?, SHELL, "DesiredStream")?;
                let command = wanted.attribute("CommandId").unwrap_or_default().to_owned();
                Self::Receive { command }
            }
            (Some("/Signal"), _) => {
                let signal = need(body, SHELL, "Signal")?;
                let code = text(need(signal, SHELL, "Code")?);
                Self::Signal {
                    command: signal.attribute("CommandId").unwrap_or_default().to_owned(),
                    code: code.rsplit('/').next().unwrap_or_default().to_lowercase(),
                }
            }
            _ => return Err(fault::schema("the action is not known")),
        })
    }

    fn create(shell: Node<'_, '_>) -> Result<Self, Fault> {
        let variables = child(shell, SHELL, "Environment").into_iter();
        let variables = variables.flat_map(|all| all.children().collect::<Vec<_>>());
        let variables = variables.filter(|one| one.has_tag_name((SHELL, "Variable")));
        let idle = child(shell, SHELL, "IdleTimeOut").map(text);
        Ok(Self::Create {
            environment: variables
                .map(|one| {
                    let name = one.attribute("Name").unwrap_or_default().to_owned();
                    (name, one.text().unwrap_or_default().to_owned())
                })
                .collect(),
            directory: child(shell, SHELL, "WorkingDirectory").map(text),
            idle: idle.map(|idle| duration(&idle)).transpose()?,
        })
    }
}

fn escaped(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('>', "&gt;").replace('"', "&quot;")
}

/// Builds a response envelope. `related` is the ID of the request, and `id` is the ID of the response.
pub(crate) fn envelope(action: &str, related: &str, id: &str, body: &str) -> String {
    format!(
        r#"<s:Envelope xml:lang="en-US" xmlns:s="{SOAP}" xmlns:a="{ADDRESSING}" xmlns:x="{TRANSFER}" xmlns:w="{MANAGEMENT}" xmlns:rsp="{SHELL}" xmlns:p="http://schemas.microsoft.com/wbem/wsman/1/wsman.xsd"><s:Header><a:Action>{action}</a:Action><a:MessageID>uuid:{id}</a:MessageID><a:To>{ADDRESSING}/role/anonymous</a:To><a:RelatesTo>{}</a:RelatesTo></s:Header><s:Body>{body}</s:Body></s:Envelope>"#,
        escaped(related)
    )
}

/// Builds the envelope for a SOAP fault.
pub(crate) fn refusal(fault: &Fault, computer: &str, related: &str, id: &str) -> String {
    let (text, computer) = (escaped(&fault.text), escaped(computer));
    let Fault {
        side, kind, number, ..
    } = fault;
    let body = format!(
        r#"<s:Fault><s:Code><s:Value>{side}</s:Value><s:Subcode><s:Value>{kind}</s:Value></s:Subcode></s:Code><s:Reason><s:Text xml:lang="en-US">{text}</s:Text></s:Reason><s:Detail><f:WSManFault xmlns:f="http://schemas.microsoft.com/wbem/wsman/1/wsmanfault" Code="{number}" Machine="{computer}"><f:Message>{text}</f:Message></f:WSManFault></s:Detail></s:Fault>"#
    );
    envelope(FAULT, related, id, &body)
}

/// Builds the body of a `Create` response.
pub(crate) fn created(id: &str, user: &str, idle: Duration) -> String {
    let (user, idle) = (escaped(user), idle.as_secs());
    format!(
        r#"<x:ResourceCreated><a:Address>http://localhost/wsman</a:Address><a:ReferenceParameters><w:ResourceURI>{SHELL}/cmd</w:ResourceURI><w:SelectorSet><w:Selector Name="ShellId">{id}</w:Selector></w:SelectorSet></a:ReferenceParameters></x:ResourceCreated><rsp:Shell><rsp:ShellId>{id}</rsp:ShellId><rsp:ResourceUri>{SHELL}/cmd</rsp:ResourceUri><rsp:Owner>{user}</rsp:Owner><rsp:ClientIP>127.0.0.1</rsp:ClientIP><rsp:IdleTimeOut>PT{idle}.000S</rsp:IdleTimeOut><rsp:InputStreams>stdin</rsp:InputStreams><rsp:OutputStreams>stdout stderr</rsp:OutputStreams></rsp:Shell>"#
    )
}

/// Builds the body of a `Command` response.
pub(crate) fn started(id: &str) -> String {
    format!("<rsp:CommandResponse><rsp:CommandId>{id}</rsp:CommandId></rsp:CommandResponse>")
}

/// Builds the body of a `Receive` response.
pub(crate) fn output(command: &str, said: &ReceivedOutput) -> String {
    let command = escaped(command);
    let name = |stream| match stream {
        Stream::Stdout => "stdout",
        Stream::Stderr => "stderr",
    };
    let pieces = said.pieces.iter().map(|(stream, data)| {
        let (name, data) = (name(*stream), STANDARD.encode(data));
        format!(r#"<rsp:Stream Name="{name}" CommandId="{command}">{data}</rsp:Stream>"#)
    });
    let mut body: String = pieces.collect();
    let (state, code) = match said.status {
        None => ("Running", String::new()),
        Some(status) => ("Done", format!("<rsp:ExitCode>{status}</rsp:ExitCode>")),
    };
    if said.status.is_some() {
        for stream in [Stream::Stdout, Stream::Stderr] {
            let name = name(stream);
            body += &format!(
                r#"<rsp:Stream Name="{name}" CommandId="{command}" End="true"></rsp:Stream>"#
            );
        }
    }
    format!(
        r#"<rsp:ReceiveResponse>{body}<rsp:CommandState CommandId="{command}" State="{SHELL}/CommandState/{state}">{code}</rsp:CommandState></rsp:ReceiveResponse>"#
    )
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const REQUEST: &str = r#"<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:a="http://schemas.xmlsoap.org/ws/2004/08/addressing" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd" xmlns:rsp="http://schemas.microsoft.com/wbem/wsman/1/windows/shell"><s:Header><a:To>x</a:To><a:ReplyTo><a:Address>y</a:Address></a:ReplyTo><a:Action>http://schemas.microsoft.com/wbem/wsman/1/windows/shell/Send</a:Action><a:MessageID>uuid:1</a:MessageID><w:ResourceURI>http://schemas.microsoft.com/wbem/wsman/1/windows/shell/cmd</w:ResourceURI><w:OperationTimeout>PT1M0.5S</w:OperationTimeout><w:SelectorSet><w:Selector Name="ShellId">S</w:Selector></w:SelectorSet></s:Header><s:Body><rsp:Send><rsp:Stream Name="stdin" CommandId="C" End="true">aGk=</rsp:Stream></rsp:Send></s:Body></s:Envelope>"#;

    #[test]
    fn parses_a_send_request() {
        let request = Request::parse(REQUEST.as_bytes()).unwrap();

        let expected = Operation::Send {
            command: "C".to_owned(),
            data: b"hi".to_vec(),
            is_end: true,
        };
        assert_eq!(request.ask, expected);
        assert_eq!(request.limit, Duration::from_millis(60_500));
        assert_eq!((request.shell.as_str(), request.name()), ("S", "Send"));
    }

    #[test]
    fn malformed_request_is_a_schema_validation_fault() {
        for (part, other) in [
            ("<a:To>x</a:To>", ""),
            ("PT1M", "1M"),
            ("</s:Header>", "</s:Header><w:OptionSet/>"),
            ("shell/Send", "shell/Sing"),
        ] {
            let fault = Request::parse(REQUEST.replacen(part, other, 1).as_bytes()).unwrap_err();

            assert_eq!(fault.kind, "w:SchemaValidationError", "{part}");
        }
    }

    proptest! {
        #[test]
        fn request_parsing_never_panics(at in 0..REQUEST.len(), cut in 0_usize..60, junk in "[<>&\"/PT0-9é]{0,6}") {
            let end = (at + cut).min(REQUEST.len());
            let text = format!("{}{junk}{}", &REQUEST[..at], &REQUEST[end..]);
            let _ = Request::parse(text.as_bytes());
        }
    }
}
