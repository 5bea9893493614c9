//! A disaster trial: destroys a part of a cluster, runs `status`, and then does only what the hints
//! say. Scheduled jobs run in between. The cluster must be healthy, with its data, in six commands.
//! If it works all along, no hint may lead to a restore or a recovery.

mod operator;

use std::time::Duration;

use fleet::HostId;
use fleet::access::AccessFault;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use self::operator::{BASTION, MANAGERS, Operator, REPLICA, WORKER};
use crate::harness::trace::{Trace, block_on_simulated};
use crate::loops::damage::Harm;
use crate::loops::event::Event;
use crate::loops::trial::must_succeed;
use crate::site::kind::Kind;
use crate::site::settle;

/// Counts every command but the first `status` and the last.
const MAX_COMMANDS: usize = 6;

const PLANT: &str = "echo a | docker config create kept - && echo b | docker secret create kept -";
const HAS_PLANTED: &str = "docker config inspect kept && docker secret inspect kept";
const UNINSTALL: &str = "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 \
    uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disaster {
    /// This many of the three managers are gone.
    Managers(usize),
    AllHosts,
    MkeRemoved,
    MkeStopped,
    FailedUpgrade,
    InterruptedRestore,
    MsrLost,
    /// The managers that a second recovery has removed return, among them the survivor of the first.
    SecondRecovery,
    BastionDown,
    SudoRefused,
    ManagerCutOff,
    NewAddress,
}

impl Disaster {
    /// The others strike MKE or MSR.
    fn applies_to_a_swarm(self) -> bool {
        self.leaves_cluster_working()
            || matches!(
                self,
                Self::Managers(_) | Self::AllHosts | Self::SecondRecovery
            )
    }

    fn leaves_a_manager(self) -> bool {
        !matches!(self, Self::Managers(3) | Self::AllHosts)
    }

    fn leaves_cluster_working(self) -> bool {
        matches!(
            self,
            Self::BastionDown | Self::SudoRefused | Self::ManagerCutOff | Self::NewAddress
        )
    }
}

const DISASTERS: [Disaster; 15] = [
    Disaster::Managers(1),
    Disaster::Managers(2),
    Disaster::Managers(3),
    Disaster::Managers(3),
    Disaster::AllHosts,
    Disaster::MkeRemoved,
    Disaster::MkeStopped,
    Disaster::FailedUpgrade,
    Disaster::InterruptedRestore,
    Disaster::MsrLost,
    Disaster::SecondRecovery,
    Disaster::BastionDown,
    Disaster::SudoRefused,
    Disaster::ManagerCutOff,
    Disaster::NewAddress,
];

#[derive(Debug, Clone, Copy)]
struct Scenario {
    kind: Kind,
    disaster: Disaster,
    /// Whether hosts come back bare, instead of staying off.
    are_wiped: bool,
    has_msr: bool,
}

/// The next step that launchpad has named.
#[derive(Debug, Default)]
struct Hint {
    id: Option<String>,
    text: String,
}

struct Trial {
    operator: Operator,
    rng: SmallRng,
    commands: usize,
    /// Whether a scheduled `apply` has created a swarm, which no restore replaces.
    has_new_swarm: bool,
    cluster_works: bool,
    /// Whether scheduled jobs have `protect`. A lost plain swarm needs it: no restore replaces the empty one of an `apply`.
    protects_jobs: bool,
}

pub(crate) fn run(seed: u64) -> Result<(), String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let kind = Kind::of(seed);
    let mut disasters = DISASTERS.to_vec();
    disasters.retain(|one| kind.has_mke() || one.applies_to_a_swarm());
    let disaster = *disasters.choose(&mut rng).unwrap();
    run_with(seed, rng, kind, disaster)
}

fn run_with(seed: u64, mut rng: SmallRng, kind: Kind, disaster: Disaster) -> Result<(), String> {
    let scenario = Scenario {
        kind,
        disaster,
        are_wiped: rng.random(),
        has_msr: rng.random_ratio(1, 3) && kind.has_mke() || disaster == Disaster::MsrLost,
    };
    block_on_simulated(async {
        let mut trial = Trial {
            operator: Operator::new(seed, kind, scenario.has_msr),
            rng,
            commands: 0,
            has_new_swarm: false,
            cluster_works: disaster.leaves_cluster_working(),
            protects_jobs: !scenario.kind.has_mke() && !disaster.leaves_a_manager(),
        };
        let result = trial.run(scenario).await;
        result.map_err(|why| format!("{scenario:?}\n{}\n{why}", trial.operator.history.join("\n")))
    })
}

impl Trial {
    async fn run(&mut self, scenario: Scenario) -> Result<(), String> {
        let operator = &mut self.operator;
        must_succeed(&operator.launchpad("apply").await?)?;
        settle().await;
        operator.on(MANAGERS[0], PLANT).await?;
        let data = operator.data().await?;
        let backup = operator.launchpad("backup").await?;
        must_succeed(&backup)?;
        settle().await;
        self.inject(scenario, &backup).await?;

        self.follow_hints().await?;

        if self.operator.data().await? != data {
            return Err("the cluster has lost its data".to_owned());
        }
        let has_survivor = scenario.disaster.leaves_a_manager();
        if has_survivor || !self.has_new_swarm {
            self.operator
                .on(self.operator.manager(), HAS_PLANTED)
                .await?;
        }
        Ok(())
    }

    async fn inject(&mut self, scenario: Scenario, backup: &Trace) -> Result<(), String> {
        let (operator, rng) = (&mut self.operator, &mut self.rng);
        let mut victims = match scenario.disaster {
            Disaster::Managers(_) => MANAGERS.to_vec(),
            Disaster::AllHosts => operator.listed(),
            Disaster::MsrLost => vec![REPLICA],
            _ => Vec::new(),
        };
        match scenario.disaster {
            Disaster::Managers(count) => {
                victims.shuffle(rng);
                victims.truncate(count);
            }
            Disaster::MkeRemoved => operator.on(MANAGERS[0], UNINSTALL).await?,
            Disaster::MkeStopped => {
                operator
                    .on(MANAGERS[0], "docker service rm ucp-agent")
                    .await?;
                settle().await;
                for manager in MANAGERS {
                    operator
                        .on(manager, "docker stop ucp-controller ucp-proxy")
                        .await?;
                }
            }
            Disaster::FailedUpgrade => {
                operator.site.mke = "3.8.12";
                let how = ["bootstrapper-fails", "bootstrapper-dies"]
                    .choose(rng)
                    .unwrap();
                let point = ["pulled", "deployed"].choose(rng).unwrap();
                let signals = Event::parse(&format!("do: {how}, point: {point}"))
                    .prepare(&operator.site.fleet, (HostId(0), 1));
                operator.launchpad_with("apply", signals).await?;
                operator
                    .site
                    .fleet
                    .set_bootstrapper_faults(Default::default());
            }
            Disaster::InterruptedRestore => {
                let file = backup.printed.lines().find(|line| line.starts_with('/'));
                let flags: &[&str] = match scenario.has_msr {
                    true => &["", "--msr", "--only-msr"],
                    false => &[""],
                };
                let restore = format!(
                    "restore {} --yes {}",
                    file.unwrap(),
                    flags.choose(rng).unwrap()
                );
                let (send, signals) = tokio::sync::mpsc::unbounded_channel();
                let delay = Duration::from_secs(rng.random_range(10..150));
                let interrupt = tokio::spawn(async move {
                    tokio::time::sleep(delay).await;
                    // The second signal does not wait for the running step.
                    let _ = (send.send(2), send.send(2));
                });
                operator.launchpad_with(&restore, Some(signals)).await?;
                interrupt.abort();
            }
            Disaster::SecondRecovery => {
                let [first, second, third] = MANAGERS;
                operator.recover_without(&[second, third]).await?;
                must_succeed(&operator.recover(&[second, third]).await?)?;
                operator.recover_without(&[first, third]).await?;
            }
            Disaster::BastionDown => {
                let trouble = *[AccessFault::Refused, AccessFault::Filtered]
                    .choose(rng)
                    .unwrap();
                operator.site.bastion = Some(BASTION);
                Harm::Access(trouble)
                    .inflict(&operator.site.fleet, operator.site.id(BASTION))
                    .await;
            }
            Disaster::SudoRefused => {
                let count = rng.random_range(1..=operator.listed().len());
                for host in &operator.listed()[..count] {
                    Harm::Access(AccessFault::SudoPassword)
                        .inflict(&operator.site.fleet, *host)
                        .await;
                }
            }
            Disaster::ManagerCutOff => {
                Harm::CutOff
                    .inflict(&operator.site.fleet, *MANAGERS.choose(rng).unwrap())
                    .await
            }
            Disaster::NewAddress => Harm::NewAddress.inflict(&operator.site.fleet, WORKER).await,
            Disaster::AllHosts | Disaster::MsrLost => {}
        }
        for victim in victims {
            operator.lose(victim, scenario.are_wiped);
        }
        // Installers that an interrupted run has left end meanwhile.
        tokio::time::sleep(Duration::from_secs(300)).await;
        Ok(())
    }

    async fn follow_hints(&mut self) -> Result<(), String> {
        while let Some(hint) = self.status().await? {
            let mut next = match hint.id.as_deref() {
                // These hints ask for a repair outside of launchpad.
                Some("host-not-read" | "no-root" | "node-state") if self.cluster_works => {
                    self.operator.repair_access().await;
                    None
                }
                Some("node-address" | "backup-contents") => {
                    for line in hint.commands() {
                        self.count()?;
                        must_succeed(&self.operator.launchpad(line).await?)?;
                    }
                    None
                }
                _ => Some(self.act(&hint, None)?),
            };
            while let Some(line) = next {
                self.run_scheduled_job().await?;
                self.count()?;
                let ran = self.operator.launchpad(&line).await?;
                next = self.after(&line, &ran)?;
            }
            settle().await;
            self.run_scheduled_job().await?;
        }
        Ok(())
    }

    fn count(&mut self) -> Result<(), String> {
        self.commands += 1;
        match self.commands > MAX_COMMANDS {
            true => Err(format!("it takes more than {MAX_COMMANDS} commands")),
            false => Ok(()),
        }
    }

    /// Returns the hint of the first problem that needs attention.
    async fn status(&mut self) -> Result<Option<Hint>, String> {
        let ran = self.operator.launchpad("status --output json").await?;
        // Warnings precede the document.
        let document = &ran.printed[ran.printed.find("{\n").unwrap_or_default()..];
        let status: Value =
            serde_json::from_str(document).map_err(|error| format!("{error}:\n{}", ran.printed))?;
        let is_drastic = ["`restore", "`launchpad restore", "`launchpad recover"]
            .iter()
            .any(|text| document.contains(text));
        if self.cluster_works && is_drastic {
            return Err(format!(
                "`status` advises replacing a cluster that works:\n{document}"
            ));
        }
        let problems = status["problems"].as_array().unwrap().iter();
        let is_error = |problem: &Value| problem["level"] == "error";
        let found = problems
            .map(|problem| (is_error(problem), Hint::of(problem)))
            .find(|(is_error, hint)| {
                *is_error || hint.id.is_some() || hint.text.contains("`launchpad plan")
            });
        let Some((_, hint)) = found else {
            return Ok(None);
        };
        if self.commands > 0 {
            self.count()?;
        }
        Ok(Some(hint))
    }

    /// Returns the command that follows `line`, or `None` if it has done its work.
    fn after(&mut self, line: &str, ran: &Trace) -> Result<Option<String>, String> {
        let events = Vec::from_iter(ran.events());
        let of_kind =
            |kind: &'static str| events.iter().filter(move |event| event["event"] == kind);
        let hint = match ran.status {
            0 => return Ok(None),
            // The plan is applied, unless it warns of a loss that a restore avoids.
            3 => {
                let mut warnings = of_kind("warning").map(Hint::of);
                match warnings.find(|hint| hint.text.contains("`launchpad restore")) {
                    Some(hint) => hint,
                    None => return Ok(Some("apply".to_owned())),
                }
            }
            _ => {
                let failed = of_kind("failed").next();
                Hint::of(&failed.ok_or_else(|| ran.printed.clone())?["failure"])
            }
        };
        let next = self.act(&hint, Some(line));
        next.map(Some)
            .map_err(|why| format!("{why}\n{}", ran.printed))
    }

    /// Does what a hint asks of a person, and returns the command that it names. After such an action,
    /// that may also be the `failed` one.
    fn act(&mut self, hint: &Hint, failed: Option<&str>) -> Result<String, String> {
        let operator = &mut self.operator;
        operator.history.push(format!("  {hint:?}"));
        let mut may_repeat = true;
        match hint.id.as_deref() {
            Some("host-lost") => {
                operator.replace_lost(None);
                operator.site.cluster = "prune: true";
            }
            Some("cluster-unknown" | "managers-lost" | "replicas-lost") => {
                operator.replace_lost(hint.word_after("swarm address "))
            }
            Some("old-node") => operator.site.cluster = "prune: true",
            Some("other-mke-release") => {
                operator.site.mke = hint
                    .word_after("`spec.mke.version` to ")
                    .unwrap()
                    .to_owned()
                    .leak();
            }
            _ => may_repeat = false,
        }
        let command = hint.command().or(failed.filter(|_| may_repeat));
        let command = command.ok_or("the hint names no command that changes anything")?;
        let asks = ["restore", "recover"]
            .iter()
            .any(|name| command.starts_with(name));
        Ok(match asks && !command.contains("--yes") {
            true => format!("{command} --yes"),
            false => command.to_owned(),
        })
    }

    async fn run_scheduled_job(&mut self) -> Result<(), String> {
        if !self.rng.random_ratio(1, 4) {
            return Ok(());
        }
        let job = ["apply", "backup --keep 1"].choose(&mut self.rng).unwrap();
        let swarms = |operator: &Operator| {
            operator
                .site
                .fleet
                .world(|world| world.engines.swarms.len())
        };
        let before = swarms(&self.operator);
        self.operator.history.push("scheduled:".to_owned());
        let settings = self.operator.site.cluster;
        if self.protects_jobs {
            self.operator.site.cluster = "protect: true";
        }
        self.operator.launchpad(job).await?;
        self.operator.site.cluster = settings;
        self.has_new_swarm |= swarms(&self.operator) > before;
        settle().await;
        Ok(())
    }
}

impl Hint {
    fn of(problem: &Value) -> Self {
        Self {
            id: problem["id"].as_str().map(str::to_owned),
            text: problem["hint"].as_str().unwrap_or_default().to_owned(),
        }
    }

    fn commands(&self) -> impl Iterator<Item = &str> {
        let quoted = self.text.split('`').skip(1).step_by(2);
        quoted.filter_map(|text| text.strip_prefix("launchpad "))
    }

    /// Returns the first suggested command that does more than show something.
    fn command(&self) -> Option<&str> {
        self.commands()
            .find(|command| match command.split(' ').next() {
                Some("exec") => command.ends_with("leave"),
                Some("check" | "backup" | "status" | "describe") => false,
                _ => true,
            })
    }

    fn word_after(&self, text: &str) -> Option<&str> {
        self.text.split_once(text)?.1.split([',', ' ']).next()
    }
}

#[test]
#[ignore = "slow"]
fn hints_repair_what_only_looks_like_a_lost_cluster() {
    let disasters = DISASTERS
        .into_iter()
        .filter(|one| one.leaves_cluster_working() || *one == Disaster::SecondRecovery);
    for disaster in disasters {
        run_with(1, SmallRng::seed_from_u64(1), Kind::Mke, disaster)
            .unwrap_or_else(|why| panic!("{why}"));
    }
}

#[test]
#[ignore = "slow"]
fn hints_restore_a_plain_swarm() {
    for seed in 1..=12 {
        for disaster in [Disaster::Managers(3), Disaster::AllHosts] {
            run_with(
                seed,
                SmallRng::seed_from_u64(seed),
                Kind::Debian13,
                disaster,
            )
            .unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        }
    }
}

#[test]
fn an_empty_mke_is_noticed() {
    block_on_simulated(async {
        let mut operator = Operator::new(1, Kind::Mke, false);
        must_succeed(&operator.launchpad("apply").await.unwrap()).unwrap();
        let before = operator.data().await.unwrap();

        operator.on(MANAGERS[0], UNINSTALL).await.unwrap();
        must_succeed(&operator.launchpad("apply").await.unwrap()).unwrap();

        assert_ne!(operator.data().await.unwrap(), before);
    });
}
