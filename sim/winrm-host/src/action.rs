//! The handlers for WinRM requests.

use std::time::Duration;

use crate::Service;
use crate::command::Command;
use crate::fault::{self, Fault};
use crate::login::AuthenticatedUser;
use crate::machine::{CommandRequest, ServiceEvent, Settings, Signal};
use crate::message::{self, Operation, Request};
use crate::shell::Shell;

/// How long an idle shell is kept, unless the client sets a limit.
const IDLE: Duration = Duration::from_secs(7200);

/// The bytes of a response that are reserved for the SOAP envelope.
const AROUND: usize = 4096;

/// Handles a request. Returns whether the response is a SOAP fault, and the response.
pub(crate) async fn answer(
    service: &Service,
    settings: &Settings,
    guest: &AuthenticatedUser,
    text: &[u8],
) -> (bool, String) {
    let parsed = match text.len() > settings.largest_message {
        true => Err(fault::size(settings.largest_message)),
        false => Request::parse(text),
    };
    let id = new_id(service);
    let (related, done) = match parsed {
        Ok(request) => {
            let action = request.name().to_owned();
            service.machine.happened(ServiceEvent::Request { action });
            let job = Job {
                service,
                settings,
                guest,
                request: &request,
            };
            let done = job.run().await;
            let answer = done.map(|body| {
                let action = format!("{}Response", request.action);
                message::envelope(&action, &request.id, &id, &body)
            });
            (request.id, answer)
        }
        Err(fault) => (String::new(), Err(fault)),
    };
    match done {
        Ok(answer) => (false, answer),
        Err(fault) => {
            let refusal = message::refusal(&fault, &settings.computer, &related, &id);
            service.machine.happened(ServiceEvent::Fault(fault.text));
            (true, refusal)
        }
    }
}

/// Returns a random UUID in upper case, as Windows formats it.
fn new_id(service: &Service) -> String {
    let hex = format!("{:032X}", service.machine.random());
    let parts = [
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    ];
    parts.join("-")
}

/// A request and its context.
struct Job<'a> {
    service: &'a Service,
    settings: &'a Settings,
    guest: &'a AuthenticatedUser,
    request: &'a Request,
}

impl Job<'_> {
    /// Executes the request, and returns the response body.
    async fn run(&self) -> Result<String, Fault> {
        if !self.guest.is_administrator {
            return Err(fault::access());
        }
        let limit = self.request.limit.min(self.settings.longest_request);
        match &self.request.ask {
            Operation::Create {
                environment,
                directory,
                idle,
            } => self.create(environment, directory.as_deref(), idle.unwrap_or(IDLE)),
            Operation::Command { line } => self.start(line).await,
            Operation::Send {
                command,
                data,
                is_end,
            } => {
                let command = self.command(command)?;
                command.send(data, *is_end, limit).await?;
                Ok("<rsp:SendResponse/>".to_owned())
            }
            Operation::Receive { command: id } => {
                // Base64 encodes three bytes as four characters.
                let room = self.request.largest_answer.saturating_sub(AROUND) / 4 * 3;
                let said = self.command(id)?.receive(room, limit).await?;
                Ok(message::output(id, &said))
            }
            Operation::Signal { command, code } => self.signal(command, code),
            Operation::Delete => {
                if !self.service.shells.delete(&self.request.shell) {
                    return Err(fault::gone());
                }
                self.service.machine.happened(ServiceEvent::ShellDeleted);
                Ok(String::new())
            }
        }
    }

    fn shell(&self) -> Result<std::sync::Arc<Shell>, Fault> {
        let shell = self.service.shells.find(&self.request.shell);
        shell
            .filter(|shell| shell.user == self.guest.user)
            .ok_or_else(fault::gone)
    }

    fn command(&self, id: &str) -> Result<std::sync::Arc<Command>, Fault> {
        self.shell()?.command(id).ok_or_else(fault::gone)
    }

    fn create(
        &self,
        environment: &[(String, String)],
        directory: Option<&str>,
        idle: Duration,
    ) -> Result<String, Fault> {
        // Windows accepts idle timeouts from one minute to 2147483647 ms.
        if idle < Duration::from_secs(60) || idle > Duration::from_millis(2_147_483_647) {
            return Err(fault::parameter());
        }
        let id = new_id(self.service);
        let user = &self.guest.user;
        let directory = directory.map(str::to_owned);
        let shell = Shell::new(user, environment.to_vec(), directory, idle);
        if !self
            .service
            .shells
            .add(&id, shell, self.settings.most_shells)
        {
            return Err(fault::shells(self.settings.most_shells));
        }
        self.service.machine.happened(ServiceEvent::ShellCreated);
        Ok(message::created(&id, user, idle))
    }

    async fn start(&self, line: &str) -> Result<String, Fault> {
        let shell = self.shell()?;
        let most = self.settings.most_commands;
        if self.service.shells.started(&shell.user) >= most {
            return Err(fault::commands(most));
        }
        let order = CommandRequest {
            user: shell.user.clone(),
            line: line.to_owned(),
            environment: shell.environment.clone(),
            directory: shell.directory.clone(),
        };
        let running = self.service.machine.start(order).await;
        let has_console = self.request.is_on("WINRS_CONSOLEMODE_STDIN");
        let id = new_id(self.service);
        shell.add(
            id.clone(),
            Command::attend(line.to_owned(), running, has_console),
        );
        Ok(message::started(&id))
    }

    fn signal(&self, id: &str, code: &str) -> Result<String, Fault> {
        let signal = match code {
            "terminate" => Signal::Terminate,
            "ctrl_c" | "ctrl_break" => Signal::Interrupt,
            _ => return Err(fault::parameter()),
        };
        let command = self.command(id)?;
        let stopped = ServiceEvent::Stopped {
            line: command.line.clone(),
            signal,
            has_ended: command.has_ended(),
        };
        command.stop(signal);
        if signal == Signal::Terminate {
            self.shell()?.forget(id);
        }
        self.service.machine.happened(stopped);
        Ok("<rsp:SignalResponse/>".to_owned())
    }
}
