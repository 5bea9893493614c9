//! Runs the user's hooks on a host. The phases run those of `apply` and `reset`.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use configurer::docker;
use phase::failure::FailedCommand;
use phase::plan::Edit;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Step};
use rig::Host;
use rig::command::{Command, Effect};
use rig::privilege::Privilege;
use serde::Serialize;
use serde_json::{Value, json};

use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::Facts;
use crate::host::file_checks::RESTART_HINT;
use crate::run::failure::{StdoutTail, explain, last_lines};
use crate::run::{ClusterDomain, Hosts, Run};

const HOOK_TIMEOUT: Duration = Duration::from_secs(30 * 60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HookStage {
    BeforeApply,
    AfterFiles,
    AfterApply,
    BeforeReset,
    AfterReset,
}

pub struct RunHooks(pub HookStage);

#[derive(Debug, Serialize)]
pub struct RunHooksOfHost {
    /// Only the number of hooks is stored, because their commands may contain secrets.
    pub count: usize,
}

impl fmt::Display for RunHooksOfHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => f.write_str("run 1 hook"),
            count => write!(f, "run {count} hooks"),
        }
    }
}

impl RunHooks {
    fn commands<'a>(&self, host: &'a config::Host) -> &'a [String] {
        match self.0 {
            HookStage::BeforeApply => &host.hooks.apply.before,
            HookStage::AfterFiles => &host.hooks.apply.after_files,
            HookStage::AfterApply => &host.hooks.apply.after,
            HookStage::BeforeReset => &host.hooks.reset.before,
            HookStage::AfterReset => &host.hooks.reset.after,
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RunHooks {
    type Change = RunHooksOfHost;

    fn id(&self) -> &'static str {
        match self.0 {
            HookStage::BeforeApply => "run-before-apply-hooks",
            HookStage::AfterFiles => "run-after-files-hooks",
            HookStage::AfterApply => "run-after-apply-hooks",
            HookStage::BeforeReset => "run-before-reset-hooks",
            HookStage::AfterReset => "run-after-reset-hooks",
        }
    }

    fn title(&self) -> &'static str {
        match self.0 {
            HookStage::BeforeApply => "Run hooks before apply",
            HookStage::AfterFiles => "Run hooks after files",
            HookStage::AfterApply => "Run hooks after apply",
            HookStage::BeforeReset => "Run hooks before reset",
            HookStage::AfterReset => "Run hooks after reset",
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RunHooksOfHost> {
        Plan::for_each(hosts, "no host has such hooks", |id, _| {
            let count = self.commands(hosts.run.host_config(id)).len();
            let change = RunHooksOfHost { count };
            let why = "hooks run every time";
            (count > 0).then(|| Step::new(id, change, why, Disruption::None))
        })
    }

    fn values(&self, step: &Step<&RunHooksOfHost>, hosts: &Hosts) -> Value {
        let run = &hosts.run;
        values(run, step.host, self.commands(run.host_config(step.host)))
    }

    fn edits(&self, step: &Step<&RunHooksOfHost>, hosts: &Hosts) -> Vec<Edit> {
        let run = &hosts.run;
        edits(run, step.host, self.commands(run.host_config(step.host)))
    }

    fn predict(&self, _: &Step<&RunHooksOfHost>, _: &mut Hosts) {}

    /// Hooks are never retried, because they may not be idempotent.
    fn is_repeatable(&self) -> bool {
        false
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RunHooksOfHost>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let commands = self.commands(cx.run.host_config(step.host));
        let (id, facts) = (step.host, &hosts[step.host].facts);
        if self.0 != HookStage::AfterFiles || !facts.is_running_node() {
            return run(cx, id, facts, commands).await;
        }
        // The plan only warns of a restart that the text of a hook shows.
        let started = gather(&cx.run, id).await?.engine.started;
        run(cx, id, facts, commands).await?;
        if gather(&cx.run, id).await?.engine.started != started {
            let message = "the engine was restarted or stopped during `hooks.apply.afterFiles`";
            cx.warn_of(
                CheckId::HookRestartsEngine.as_str(),
                Some(id),
                message,
                Some(RESTART_HINT),
            );
        }
        Ok(())
    }
}

/// Returns the values that a plan pins for hooks.
pub(crate) fn values(run: &Run, id: HostId, commands: &[String]) -> Value {
    json!([commands, run.environment(id)])
}

/// Returns hooks as a plan shows them, with secrets masked.
pub(crate) fn edits(run: &Run, id: HostId, commands: &[String]) -> Vec<Edit> {
    let mask = run.mask(id, config::Section::Hooks);
    let commands = commands
        .iter()
        .map(|text| mask.configured("", &json!(text)));
    commands.map(|command| Edit::Run { command }).collect()
}

/// Runs hooks in order, until one fails.
pub(crate) async fn run(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    commands: &[String],
) -> Result<(), Failure> {
    let is_restricted = facts.capabilities().restricts_engine_socket;
    let host = cx.run.host(id)?;
    for (index, text) in commands.iter().enumerate() {
        let number = index + 1;
        let as_root = match without_sudo(text) {
            Some(rest) if needs_sudo_password(host).await? => Some(rest),
            Some(_) | None => None,
        };
        // Pass the variables explicitly: the session may predate changes to /etc/environment.
        let environment = cx.run.environment(id).into_iter();
        let command = environment
            .fold(
                Command::raw(as_root.unwrap_or(text), Effect::Change),
                |command, (name, value)| command.env(name, value),
            )
            .title(format!("hook {number} of {}", commands.len()))
            .timeout(HOOK_TIMEOUT);
        let is_elevated = as_root.is_some()
            || is_restricted && command.is_user_docker_command() && !may_use_engine(host).await?;
        let command = match is_elevated {
            true => command.elevated(),
            false => command,
        };
        let mut stdout = StdoutTail::default();
        let mut show = |line: &str| {
            stdout.push(line);
            cx.progress(id, format!("hook {number}: {line}"));
        };
        let ended = host
            .stream(command, &mut show)
            .await
            .map_err(|error| explain(&format!("hook {number} could not be run"), &error))?;
        if !ended.status.success() {
            let mask = cx.run.mask(id, config::Section::Hooks);
            return Err(Failure::new(format!("hook {number} failed"))
                .command(FailedCommand {
                    command: mask.configured("", &json!(text)),
                    status: ended.status.to_string(),
                    stderr_tail: last_lines(&ended.stderr),
                    stdout_tail: stdout.into_lines(),
                })
                .hint(hint(&ended.stderr, host.has_sudo_password())));
        }
    }
    Ok(())
}

/// Returns what a root shell runs for a hook that begins with `sudo`. With options, sudo stays in
/// the command; it asks root for no password.
fn without_sudo(hook: &str) -> Option<&str> {
    let (first, rest) = hook.trim_start().split_once([' ', '\t'])?;
    let rest = rest.trim_start();
    let has_options = rest.starts_with(['-', '\\', '"', '\'', '$']);
    let is_sudo = matches!(first, "sudo" | "/usr/bin/sudo" | "/bin/sudo");
    is_sudo.then_some(if has_options { hook } else { rest })
}

async fn needs_sudo_password(host: &Host) -> Result<bool, Failure> {
    let privilege = host.privilege().await;
    let privilege = privilege.map_err(|error| explain("cannot become root", &error))?;
    Ok(privilege == Privilege::SudoWithPassword)
}

/// Returns whether the login user can access the engine without becoming root.
async fn may_use_engine(host: &Host) -> Result<bool, Failure> {
    match host.run(docker::test_access()).await {
        Ok(_) => Ok(true),
        Err(error) if error.exited().is_some() => Ok(false),
        Err(error) => Err(explain(
            "cannot check the permissions of the login user",
            &error,
        )),
    }
}

fn hint(stderr: &str, has_sudo_password: bool) -> &'static str {
    // The rest of the message differs between client versions.
    let lacks_engine = stderr.contains("permission denied") && stderr.contains("docker.sock");
    let lacks_password = [
        "password is required",
        "terminal is required",
        "authentication is required",
    ]
    .iter()
    .any(|text| stderr.contains(text));
    if has_sudo_password && (lacks_engine || lacks_password) {
        "only a hook that begins with `sudo` gets the sudo password: write `sudo sh -c '…'`"
    } else if lacks_engine {
        "the login user may not use the container engine: write `sudo docker` in the hook"
    } else {
        "check `hooks` of this host"
    }
}
