//! Records the results of scripts run over a connection, omitting time-dependent and host-specific
//! values.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use rig::connection::{ByteStream, Process};
use rig::{ConnectError, Connection, ConnectionDetails, ConnectionError, Connector, Endpoint};
use serde_json::Value;
use tokio_util::io::{InspectReader, InspectWriter};

/// The result of one script.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) script: &'static str,
    pub(crate) status: u32,
    output: String,
    /// Whether the script printed errors. The text is not compared, because it varies between
    /// versions of .NET and other programs. The test cases check the important messages.
    has_errors: bool,
}

/// The streams of one command.
#[derive(Default)]
struct Exchange {
    stdin: Vec<u8>,
    stdout: Vec<u8>,
    stderr: Vec<u8>,
    status: Option<u32>,
}

type Exchanges = Arc<Mutex<Vec<Arc<Mutex<Exchange>>>>>;

/// A connector that records all commands.
pub(crate) struct Recorder {
    connector: Arc<dyn Connector>,
    exchanges: Exchanges,
}

impl Recorder {
    pub(crate) fn new(connector: Arc<dyn Connector>) -> Arc<Self> {
        Arc::new(Self {
            connector,
            exchanges: Exchanges::default(),
        })
    }

    /// Returns the results in order, collapsing repeated polls that have the same result.
    pub(crate) fn answers(&self) -> Vec<Answer> {
        let exchanges = self.exchanges.lock().unwrap();
        let answers = exchanges.iter().map(|one| answer(&one.lock().unwrap()));
        let mut answers: Vec<Answer> = answers.flatten().collect();
        answers.dedup_by(|one, other| one == other && one.script == "read_boot");
        answers
    }
}

fn answer(exchange: &Exchange) -> Option<Answer> {
    let stdin = String::from_utf8_lossy(&exchange.stdin);
    let mut lines = stdin.lines();
    let (mark, text) = (lines.next()?, STANDARD.decode(lines.next()?).unwrap());
    let mut scripts = configurer::windows::scripts();
    let script = scripts.find(|script| script.text().as_bytes() == text);
    let script = script.unwrap().name;
    // Like Windows, a simulated host drops its connections after joining a swarm.
    let status = exchange.status.or((script == "join_swarm").then_some(0))?;
    let stdout = String::from_utf8_lossy(&exchange.stdout).replace("\r\n", "\n");
    let errors = String::from_utf8_lossy(&exchange.stderr).replace(mark, "");
    Some(Answer {
        script,
        status,
        output: comparable(script, stdout.split_once('\n').unwrap_or_default().1),
        has_errors: errors.contains(char::is_alphabetic),
    })
}

fn comparable(script: &str, output: &str) -> String {
    let lines = |keep: fn(&str) -> Option<&str>| -> String {
        let kept = output.lines().filter_map(keep);
        kept.flat_map(|line| [line, "\n"]).collect()
    };
    match script {
        "discover" => output.lines().map(facts).collect(),
        // The archive contains the installer, which differs between host types.
        "collect_packages" => format!("is empty: {}", output.is_empty()),
        "run_installer" | "start_engine" | "read_boot" => {
            lines(|line| line.starts_with("booted ").then_some("booted"))
        }
        "look_at_access" => {
            lines(|line| Some(line.strip_prefix("free_kib").map_or(line, |_| "free_kib")))
                .to_lowercase()
        }
        "show_state" => lines(|line| line.strip_prefix("PART ")),
        // Status 1 is followed by a .NET error message.
        "probe_sources" | "read_channel" => lines(|line| line.split(" 1 ").next()),
        _ if output.len() > 4096 => rig::hash::sha256(output),
        _ => output.to_owned(),
    }
}

/// Returns the facts in one output line of `discover`. Values that differ between hosts are
/// replaced with their type.
fn facts(line: &str) -> String {
    let Ok(Value::Object(mut facts)) = serde_json::from_str(line) else {
        return format!("{line}\n");
    };
    let varying = "booted memory now processors proxies_changed settings_changed started";
    for name in varying.split(' ') {
        if facts[name].is_number() {
            facts[name] = "a number".into();
        }
    }
    for place in facts["places"].as_array_mut().unwrap() {
        place["free"] = place["free"].is_u64().into();
    }
    for answer in facts["answers"].as_array_mut().unwrap() {
        if answer.as_str().unwrap().starts_with(['{', '[']) {
            *answer = "JSON from the engine".into();
        }
    }
    let ports = facts["listening"].as_array_mut().unwrap();
    ports.retain(|port| *port == 135 || *port == 445);
    let variables = facts["environment"].as_object_mut().unwrap();
    variables.retain(|name, _| name.to_uppercase().starts_with("CASE_"));
    let mut facts = Value::Object(facts);
    facts.sort_all_objects();
    format!("{facts:#}\n")
}

#[async_trait]
impl Connector for Recorder {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        Ok(Arc::new(Recorded {
            connection: self.connector.connect(endpoint).await?,
            exchanges: Arc::clone(&self.exchanges),
        }))
    }
}

struct Recorded {
    connection: Arc<dyn Connection>,
    exchanges: Exchanges,
}

#[async_trait]
impl Connection for Recorded {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        let process = self.connection.exec(line).await?;
        let exchange = Arc::<Mutex<Exchange>>::default();
        self.exchanges.lock().unwrap().push(Arc::clone(&exchange));
        let copy = |stream: fn(&mut Exchange) -> &mut Vec<u8>| {
            let exchange = Arc::clone(&exchange);
            move |bytes: &[u8]| stream(&mut exchange.lock().unwrap()).extend_from_slice(bytes)
        };
        let stdin = InspectWriter::new(process.stdin, copy(|one| &mut one.stdin));
        let stdout = InspectReader::new(process.stdout, copy(|one| &mut one.stdout));
        let stderr = InspectReader::new(process.stderr, copy(|one| &mut one.stderr));
        let exit = process.exit.inspect(move |ended| {
            exchange.lock().unwrap().status = ended.as_ref().ok().and_then(|status| status.code());
        });
        Ok(Process {
            stdin: Box::new(stdin),
            stdout: Box::new(stdout),
            stderr: Box::new(stderr),
            exit: exit.boxed(),
        })
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        self.connection.dial(host, port).await
    }

    fn is_open(&self) -> bool {
        self.connection.is_open()
    }

    fn details(&self) -> ConnectionDetails {
        self.connection.details()
    }

    async fn close(&self) {
        self.connection.close().await;
    }
}
