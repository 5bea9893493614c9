//! What can be run: operations of the bootstrapper, and roles of its own containers.

use std::fmt;

use crate::flags::{Environment, FAULTS, Flag, Flags, Takes};
use crate::msr;
use crate::msr::task::{TASKS, Task};
use crate::quirk::Quirk;

/// What a process finds around it, besides its command line.
#[derive(Debug, Clone)]
pub struct World {
    /// The name of the image that its container runs from.
    pub image: String,
    /// Its environment.
    pub environment: Environment,
    /// What salts and generated passwords are made from; every process has another.
    pub seed: Seed,
}

/// A source of unpredictable values.
#[derive(Clone, Copy)]
pub struct Seed(pub [u8; 32]);

impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seed(..)")
    }
}

/// An operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// Makes a cluster.
    Install,
    /// Brings a cluster to the version of this image.
    Upgrade,
    /// Says whether that can be done.
    UpgradeChecks,
    /// Packs what a manager knows of its cluster.
    Backup,
    /// Makes a cluster of a backup.
    Restore,
    /// Removes MKE from all nodes.
    Uninstall,
    /// Lists or pulls the images.
    Images,
    /// Prints certificates.
    DumpCerts,
    /// Prints the id of the cluster.
    Id,
    /// Role: keeps the containers of its node as they should be.
    Agent,
    /// Role: removes MKE from its node.
    UninstallAgent,
    /// Role: serves the API.
    Controller,
    /// Role: is there.
    Proxy,
    /// What MSR can do.
    Msr(Task),
}

/// All operations, under their names; one has two words.
pub const OPERATIONS: &[(&str, Operation)] = &[
    ("install", Operation::Install),
    ("upgrade", Operation::Upgrade),
    ("upgrade checks", Operation::UpgradeChecks),
    ("backup", Operation::Backup),
    ("restore", Operation::Restore),
    ("uninstall-ucp", Operation::Uninstall),
    ("images", Operation::Images),
    ("dump-certs", Operation::DumpCerts),
    ("id", Operation::Id),
    ("agent", Operation::Agent),
    ("uninstall-agent", Operation::UninstallAgent),
    ("serve", Operation::Controller),
    ("proxy", Operation::Proxy),
];

impl Operation {
    /// Returns the words of the command line.
    pub fn name(self) -> &'static str {
        if let Self::Msr(task) = self {
            return task.name();
        }
        let found = OPERATIONS.iter().find(|(_, operation)| *operation == self);
        found.map_or("", |(name, _)| name)
    }

    /// Returns the flags that the operation has.
    pub fn flags(self) -> Vec<Flag> {
        let own = match self {
            Self::Install => INSTALL,
            Self::Upgrade | Self::UpgradeChecks => UPGRADE,
            Self::Backup => BACKUP,
            Self::Restore => RESTORE,
            Self::Uninstall => UNINSTALL,
            Self::Images => IMAGES,
            Self::DumpCerts => DUMP_CERTS,
            Self::Msr(task) => return task.flags(),
            Self::Id | Self::Agent | Self::UninstallAgent | Self::Controller | Self::Proxy => &[],
        };
        [COMMON, FAULTS, own].concat()
    }
}

/// Flags of every operation.
const COMMON: &[Flag] = &[
    Flag::switch("debug").short("D"),
    Flag::switch("jsonlog"),
    Flag::switch("interactive").short("i"),
];

const REGISTRY_USERNAME: Flag = Flag::one("registry-username").variable("REGISTRY_USERNAME");

const REGISTRY_PASSWORD: Flag = Flag::one("registry-password").variable("REGISTRY_PASSWORD");

/// Flags of `install`: the documentation of UCP 3.2 to MKE 3.9.
const INSTALL: &[Flag] = &[
    Flag::one("admin-username").variable("UCP_ADMIN_USER"),
    Flag::one("admin-password").variable("UCP_ADMIN_PASSWORD"),
    Flag::one("azure-ip-count"),
    Flag::switch("azure-skip-pre-provision"),
    Flag::switch("binpack"),
    Flag::switch("calico-ebpf-enabled"),
    Flag::switch("calico-vxlan"),
    Flag::one("cloud-provider"),
    Flag::one("cni-installer-url"),
    Flag::one("cni-mtu"),
    Flag::one("controller-port"),
    Flag::one("data-path-addr"),
    Flag::one("default-node-orchestrator"),
    Flag::switch("disable-tracking"),
    Flag::switch("disable-usage"),
    Flag::many("dns").variable("DNS"),
    Flag::many("dns-opt").variable("DNS_OPT"),
    Flag::many("dns-search").variable("DNS_SEARCH"),
    Flag::switch("enable-profiling"),
    Flag::switch("existing-config"),
    Flag::switch("external-server-cert"),
    Flag::one("external-service-lb").variable("UCP_EXTERNAL_SERVICE_LB"),
    Flag::switch("force-insecure-tcp"),
    Flag::switch("force-minimums"),
    Flag::one("host-address").variable("UCP_HOST_ADDRESS"),
    Flag::one("iscsiadm-path"),
    Flag::switch("kube-default-drop-masq-bits"),
    Flag::one("kube-apiserver-port"),
    Flag::one("kube-protect-kernel-defaults"),
    Flag::one("kube-proxy-mode"),
    Flag::one("kv-snapshot-count").variable("KV_SNAPSHOT_COUNT"),
    Flag::one("kv-timeout").variable("KV_TIMEOUT"),
    Flag::one("license").variable("UCP_LICENSE"),
    Flag::switch("multus-cni"),
    Flag::one("nodeport-range"),
    Flag::one("pod-cidr"),
    Flag::switch("preserve-certs"),
    Flag::one("pull"),
    Flag::switch("random"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::many("san").variable("UCP_HOSTNAMES"),
    Flag::switch("secure-overlay"),
    Flag::one("service-cluster-ip-range"),
    Flag::switch("skip-cloud-provider-check"),
    Flag::switch("storage-expt-enabled"),
    Flag::switch("storage-iscsi"),
    Flag::switch("swarm-experimental"),
    Flag::one("swarm-grpc-port"),
    Flag::switch("swarm-only"),
    Flag::one("swarm-port"),
    Flag::one("unlock-key").variable("UNLOCK_KEY"),
    Flag::switch("unmanaged-cni"),
];

/// Flags of `upgrade`.
const UPGRADE: &[Flag] = &[
    Flag::one("admin-username").variable("UCP_ADMIN_USER"),
    Flag::one("admin-password").variable("UCP_ADMIN_PASSWORD"),
    Flag::switch("force-minimums"),
    Flag::switch("force-port-check"),
    Flag::switch("force-recent-backup"),
    Flag::one("host-address").variable("UCP_HOST_ADDRESS"),
    Flag::one("id"),
    Flag::switch("manual-worker-upgrade"),
    Flag::one("pod-cidr"),
    Flag::one("pull"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::switch("swarm-only"),
    Flag::one("unlock-key").variable("UNLOCK_KEY"),
    Flag::switch("unmanaged-cni"),
];

/// Flags of `backup`.
const BACKUP: &[Flag] = &[
    Flag::one("file"),
    Flag::switch("include-logs"),
    Flag::switch("no-passphrase"),
    Flag::one("passphrase"),
];

/// Flags of `restore`.
const RESTORE: &[Flag] = &[
    Flag::one("data-path-addr"),
    Flag::switch("force-minimums"),
    Flag::one("host-address").variable("UCP_HOST_ADDRESS"),
    Flag::one("passphrase"),
    Flag::many("san").variable("UCP_HOSTNAMES"),
    Flag::one("swarm-grpc-port"),
    Flag::switch("swarm-only"),
    Flag::one("unlock-key").variable("UNLOCK_KEY"),
];

/// Flags of `uninstall-ucp`.
const UNINSTALL: &[Flag] = &[
    Flag::one("id"),
    Flag::switch("no-purge-secret"),
    Flag::one("pull"),
    Flag::switch("purge-config"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::switch("unmanaged-cni"),
];

/// Flags of `images`.
const IMAGES: &[Flag] = &[
    Flag::switch("enable-windows"),
    Flag::switch("list"),
    Flag::one("pull"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::switch("swarm-only"),
];

/// Flags of `dump-certs`.
const DUMP_CERTS: &[Flag] = &[
    Flag::switch("ca"),
    Flag::switch("cluster"),
    Flag::switch("etcd"),
];

/// A command line that makes sense.
#[derive(Debug, Clone)]
pub struct Command {
    /// The operation.
    pub operation: Operation,
    /// Its flags.
    pub flags: Flags,
}

/// A command line that makes no sense: what is printed, and the exit status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Usage {
    /// The text.
    pub text: String,
    /// The exit status.
    pub status: u8,
    /// The flag that is not known, where that is what is wrong.
    pub unknown_flag: Option<String>,
}

impl Command {
    /// Reads a command line without the name of the program.
    ///
    /// # Errors
    ///
    /// Returns what is to be printed where there is no such operation or flag, and where only help
    /// is wanted.
    pub fn parse(arguments: &[String], environment: &Environment) -> Result<Self, Usage> {
        let Some((word, rest)) = arguments.split_first() else {
            return Err(help(0));
        };
        if word == msr::PROGRAM {
            return Self::parse_msr(rest, environment);
        }
        if ["help", "h", "-h", "-help", "--help"].contains(&word.as_str()) {
            return Err(help(0));
        }
        let named = |wanted: &str| OPERATIONS.iter().find(|(name, _)| *name == wanted);
        let with_next = rest.split_first().and_then(|(next, rest)| {
            let found = named(&format!("{word} {next}"))?;
            Some((found, rest))
        });
        let found = with_next.or_else(|| Some((named(word)?, rest)));
        let Some(((_, operation), rest)) = found else {
            return Err(no_topic(word));
        };
        if *operation == Operation::UpgradeChecks && Quirk::NoUpgradeChecks.is_in(environment) {
            return Err(no_topic("checks"));
        }
        if asks_for_help(rest) {
            return Err(options(*operation, environment));
        }
        let flags = Flags::parse(&operation.flags(), rest, environment);
        flags
            .map(|flags| Self {
                operation: *operation,
                flags,
            })
            .map_err(|misuse| Usage {
                text: format!("Incorrect Usage: {misuse}\n\n{}", help(1).text),
                status: 1,
                unknown_flag: misuse.unknown_flag().map(str::to_owned),
            })
    }

    /// Reads a command line of MSR. Flags that it does not have end it with help, and status 0.
    fn parse_msr(words: &[String], environment: &Environment) -> Result<Self, Usage> {
        let operations = TASKS.iter().take(7).map(|(name, _)| *name);
        let help = || describe("MSR", msr::PROGRAM, operations.collect(), 0);
        let Some((word, rest)) = words.split_first().filter(|(word, _)| *word != "help") else {
            return Err(help());
        };
        let found = TASKS.iter().find(|(name, _)| name == word);
        let (_, task) = found.ok_or_else(|| no_topic(word))?;
        if asks_for_help(rest) {
            return Err(options(Operation::Msr(*task), environment));
        }
        let flags = Flags::parse(&task.flags(), rest, environment);
        let flags = flags.map_err(|misuse| Usage {
            unknown_flag: misuse.unknown_flag().map(str::to_owned),
            ..help()
        })?;
        Ok(Self {
            operation: Operation::Msr(*task),
            flags,
        })
    }
}

/// Returns whether a command line only asks for the flags of an operation.
pub fn asks_for_help(arguments: &[String]) -> bool {
    arguments.last().is_some_and(|last| last == "--help")
}

/// Lists the flags of an operation, in the layout of the vendor's command reference.
fn options(operation: Operation, environment: &Environment) -> Usage {
    let line = |flag: &Flag| {
        let value = if flag.takes == Takes::Nothing {
            ""
        } else {
            " value"
        };
        let short = flag.short.map(|short| format!(", -{short}{value}"));
        format!("\n   --{}{value}{}", flag.name, short.unwrap_or_default())
    };
    let lines: String = match Quirk::HelpOmitsFlags.is_in(environment) {
        true => COMMON.iter().map(line).collect(),
        false => operation.flags().iter().map(line).collect(),
    };
    let has_checks = operation == Operation::Upgrade && !Quirk::NoUpgradeChecks.is_in(environment);
    let commands = match has_checks {
        true => "COMMANDS:\n   checks\n\n",
        false => "",
    };
    Usage {
        text: format!(
            "USAGE:\n   {} [command options]\n\n{commands}OPTIONS:{lines}",
            operation.name()
        ),
        status: 0,
        unknown_flag: None,
    }
}

/// The words and the status of the library that the real ones are made with.
fn no_topic(word: &str) -> Usage {
    Usage {
        text: format!("No help topic for '{word}'"),
        status: 3,
        unknown_flag: None,
    }
}

fn help(status: u8) -> Usage {
    let operations = OPERATIONS.iter().take(9).map(|(name, _)| *name);
    describe("MKE", "ucp", operations.collect(), status)
}

fn describe(product: &str, program: &str, operations: Vec<&str>, status: u8) -> Usage {
    Usage {
        text: format!(
            "Fake {product} bootstrapper\n\nUsage: {program} OPERATION [FLAGS]\n\nOperations: {}",
            operations.join(", ")
        ),
        status,
        unknown_flag: None,
    }
}
