//! The host under test, and the code that runs a case on each kind of host.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use configurer::{Platform, System};
use fleet::windows::Shell;
use futures_util::future::LocalBoxFuture;
use product::facts::parse::parse;
use product::facts::{Discovery, Facts, ParseContext};
use rig::files::FileSpec;
use rig::observer::NoopObserver;
use rig::{Command, Connector, Endpoint, Host, HostOptions};
use secrecy::SecretString;

use crate::powershell::answers::{Answer, Recorder};
use crate::powershell::simulated::{self, Simulated};
use crate::powershell::stand_in::{self, StandIn};

/// Directory for files that the cases create.
pub(crate) const SCRATCH: &str = r"C:\ProgramData\launchpad-cases";

/// Timeout for one case, to detect hangs.
const DEADLINE: Duration = Duration::from_secs(600);

/// The initial host state for a test case, and the host types that the case runs on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) has_engine: bool,
    pub(crate) shell: Shell,
    pub(crate) is_administrator: bool,
    pub(crate) has_old_installer: bool,
    pub(crate) is_simulated: bool,
    /// Whether the case needs a specific host state or simulated servers. Such cases are skipped on
    /// real hosts.
    needs_fixtures: bool,
}

pub(crate) const BARE: Setup = Setup {
    has_engine: false,
    shell: Shell::Cmd,
    is_administrator: true,
    has_old_installer: false,
    is_simulated: true,
    needs_fixtures: false,
};

pub(crate) const ENGINE: Setup = Setup {
    has_engine: true,
    ..BARE
};

impl Setup {
    pub(crate) const fn with_power_shell(mut self) -> Self {
        self.shell = Shell::PowerShell;
        self
    }

    pub(crate) const fn with_fixtures(mut self) -> Self {
        self.needs_fixtures = true;
        self
    }

    pub(crate) const fn filtered(mut self) -> Self {
        self.is_administrator = false;
        self.with_fixtures()
    }

    pub(crate) const fn with_old_installer(mut self) -> Self {
        self.has_old_installer = true;
        self.with_fixtures()
    }

    /// Skips the case on simulated hosts. Use this for PowerShell code that they cannot interpret.
    pub(crate) const fn not_simulated(mut self) -> Self {
        self.is_simulated = false;
        self
    }
}

pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) setup: Setup,
    pub(crate) run: for<'a> fn(&'a Worker) -> LocalBoxFuture<'a, ()>,
}

impl Case {
    /// Runs the case on a simulated host.
    pub(crate) fn simulate(&self) -> Vec<Answer> {
        eprintln!("{}: simulated host", self.name);
        let simulated = Simulated::new(self.setup);
        let recorder = Recorder::new(Arc::new(hosts::connector(&simulated.fleet)));
        let worker = Worker {
            join_token: simulated.join_token.clone(),
            installer: fleet::windows::INSTALLER,
            ..Worker::new(recorder.clone(), simulated::endpoint(simulated::WORKER))
        };
        simulated.runtime.block_on((self.run)(&worker));
        assert_eq!(simulated.fleet.not_simulated(), []);
        recorder.answers()
    }

    /// Runs the case with real PowerShell: on the host in `WINDOWS_CONFIG` if that is set,
    /// otherwise on a stand-in host.
    pub(crate) fn execute(&self) {
        if let Some(config) = std::env::var_os("WINDOWS_CONFIG") {
            return self.execute_on_real_host(config.as_ref());
        }
        let expected = self.setup.is_simulated.then(|| self.simulate());
        eprintln!("{}: stand-in host", self.name);
        let stand_in = StandIn::new(self.setup);
        let recorder = Recorder::new(stand_in.connector());
        let worker = Worker {
            join_token: stand_in.join_token(),
            ..Worker::new(recorder.clone(), simulated::endpoint(simulated::WORKER))
        };
        in_real_time((self.run)(&worker));
        if let Some(simulated) = expected {
            let lines = |answers: Vec<Answer>| format!("{answers:#?}\n").replace("\\n", "\n");
            let (simulated, executed) = (lines(simulated), lines(recorder.answers()));
            let diff = similar::TextDiff::from_lines(&simulated, &executed);
            let mut diff = diff.unified_diff();
            let diff = diff.context_radius(6).header("simulated", "executed");
            assert!(simulated == executed, "the answers differ:\n{diff}");
        }
    }

    fn execute_on_real_host(&self, config: &std::path::Path) {
        if self.setup.needs_fixtures {
            return eprintln!("skipped: the case needs a stand-in host");
        }
        in_real_time(async {
            let (connector, endpoint) = crate::powershell::real::connector(config).await;
            let worker = Worker::new(connector, endpoint);
            worker.host.files().remove(&[SCRATCH]).await.unwrap();
            if self.setup.has_engine {
                worker.ok(worker.prune()).await;
            }
            (self.run)(&worker).await;
            worker.host.files().remove(&[SCRATCH]).await.unwrap();
            worker.host.close().await;
        });
    }
}

pub(crate) fn in_real_time<T>(work: impl Future<Output = T>) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().build().unwrap();
    let done = runtime.block_on(async { tokio::time::timeout(DEADLINE, work).await });
    done.expect("the case did not finish")
}

/// A Windows host, accessed through the product's code.
pub(crate) struct Worker {
    pub(crate) host: Host,
    pub(crate) platform: Box<dyn Platform>,
    /// The vendor's installer for this kind of host.
    pub(crate) installer: &'static str,
    pub(crate) join_token: String,
}

impl Worker {
    pub(crate) fn new(connector: Arc<dyn Connector>, endpoint: Endpoint) -> Self {
        let system = System {
            os_release: "ID=windows\nVERSION_ID=\"10.0.20348\"\n",
            architecture: "x86_64",
            is_container: false,
        };
        Self {
            host: host(connector, endpoint),
            platform: configurer::platform(system).unwrap(),
            installer: stand_in::INSTALLER,
            join_token: String::new(),
        }
    }

    /// Runs a command that must succeed, and returns its output.
    pub(crate) async fn ok(&self, command: Command) -> String {
        let output = self.host.run(command).await.unwrap();
        output.stdout_text().replace("\r\n", "\n")
    }

    /// Runs a command that must exit with `status` and print `words` to standard error.
    pub(crate) async fn fails(&self, command: Command, status: u32, words: &str) {
        let shown = command.to_string();
        let output = self.host.run_unchecked(command).await.unwrap();
        let errors = &output.stderr;
        assert_eq!(output.status.code(), Some(status), "{shown}: {errors}");
        assert!(errors.contains(words), "{shown}: {errors}");
        assert!(!errors.contains("CLIXML"), "{shown}: {errors}");
    }

    pub(crate) async fn docker(&self, line: &str) -> String {
        self.ok(Command::change("docker").args(line.split(' ')))
            .await
    }

    pub(crate) async fn write(&self, path: &str, text: &str) {
        let (spec, text) = (FileSpec::root(path, "0644"), SecretString::from(text));
        self.host.files().write(&spec, &text).await.unwrap();
    }

    pub(crate) async fn read(&self, path: &str) -> Option<Vec<u8>> {
        self.host.files().read(path).await.unwrap()
    }

    /// Gathers the facts, including the variables `CASE_ONE` and `CASE_TWO`.
    pub(crate) async fn facts(&self) -> Facts {
        self.facts_with(&[]).await
    }

    /// Like [`Worker::facts`], with the states of `paths`.
    pub(crate) async fn facts_with(&self, paths: &[String]) -> Facts {
        let discovery = Discovery {
            mark: "PART",
            sudo: product::facts::Sudo::Detect,
            controller_port: Some(443),
            replica_port: 443,
            data_root: "/var/lib/docker",
        };
        let question = ParseContext {
            mark: "PART",
            private_interface: None,
            address: "203.0.113.1",
            variables: &["CASE_ONE".to_owned(), "CASE_TWO".to_owned()],
            now: 0.0,
            clock_margin: 0.0,
        };
        parse(
            &self.ok(discovery.command_with_paths(paths)).await,
            &question,
        )
        .unwrap()
    }

    /// Returns the command that `reset` uses to remove all containers, images and volumes.
    pub(crate) fn prune(&self) -> Command {
        let removal = crate::powershell::engine::removal();
        let actions = self.platform.remove_engine(&removal, &Default::default());
        crate::powershell::engine::commands(actions).remove(0)
    }
}

/// Returns a host handle with its privilege level preset, which saves one command per case.
pub(crate) fn host(connector: Arc<dyn Connector>, endpoint: Endpoint) -> Host {
    let options = HostOptions {
        name: "worker".to_owned(),
        sudo_override: false,
        sudo_password: None,
        sudo_docker: false,
        environment: BTreeMap::new(),
        dry_run: false,
        confirm: None,
        observer: Arc::new(NoopObserver),
        redactor: rig::redact::Redactor::new(),
        limits: Default::default(),
        backoff: Default::default(),
    };
    let host = Host::new(connector, endpoint, options);
    host.adopt_privilege(Ok(rig::privilege::Privilege::Administrator));
    host
}

/// Returns a command that calls a script directly, to test arguments that the product never sends.
pub(crate) fn script(name: &str) -> Command {
    let found = configurer::windows::scripts().find(|script| script.name == name);
    Command::windows(found.unwrap(), rig::Effect::Change).title(name)
}
