//! The supported commands and their flags: bootstrapper operations, and the roles of MKE's containers.

use std::fmt;

use crate::flags::{Arity, Environment, FAULTS, Flag, Flags};
use crate::msr;
use crate::msr::task::{TASKS, Task};
use crate::quirk::Quirk;

/// The inputs of a process other than its command line.
#[derive(Debug, Clone)]
pub struct ProcessContext {
    /// The name of the image that its container runs from.
    pub image: String,
    /// Its environment.
    pub environment: Environment,
    /// The seed for salts and generated passwords, unique to each process.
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

/// A bootstrapper operation, or the role of one of MKE's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// Installs MKE on a swarm.
    Install,
    /// Upgrades a cluster to the version of this image.
    Upgrade,
    /// Checks whether the upgrade is possible.
    UpgradeChecks,
    /// Archives the cluster state of a manager.
    Backup,
    /// Installs MKE from a backup.
    Restore,
    /// Removes MKE from all nodes.
    Uninstall,
    /// Lists or pulls the images.
    Images,
    /// Prints certificates.
    DumpCerts,
    /// Prints the id of the cluster.
    Id,
    /// Role: reconciles the MKE containers of its node.
    Agent,
    /// Role: removes MKE from its node.
    UninstallAgent,
    /// Role: serves the API.
    Controller,
    /// Role: idles.
    Proxy,
    /// An operation of MSR.
    Msr(Task),
}

/// MKE's operations by subcommand. `upgrade checks` consists of two arguments.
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
    /// Returns the subcommand.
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

/// Flags of `install`, from the documentation of UCP 3.2 to MKE 3.9.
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

const BACKUP: &[Flag] = &[
    Flag::one("file"),
    Flag::switch("include-logs"),
    Flag::switch("no-passphrase"),
    Flag::one("passphrase"),
];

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

const UNINSTALL: &[Flag] = &[
    Flag::one("id"),
    Flag::switch("no-purge-secret"),
    Flag::one("pull"),
    Flag::switch("purge-config"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::switch("unmanaged-cni"),
];

const IMAGES: &[Flag] = &[
    Flag::switch("enable-windows"),
    Flag::switch("list"),
    Flag::one("pull"),
    REGISTRY_PASSWORD,
    REGISTRY_USERNAME,
    Flag::switch("swarm-only"),
];

const DUMP_CERTS: &[Flag] = &[
    Flag::switch("ca"),
    Flag::switch("cluster"),
    Flag::switch("etcd"),
];

/// A parsed command line.
#[derive(Debug, Clone)]
pub struct Command {
    /// The operation.
    pub operation: Operation,
    /// Its flags.
    pub flags: Flags,
}

/// The output and exit status for an invalid command line or a request for help.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Usage {
    /// The text to print.
    pub text: String,
    /// The exit status.
    pub status: u8,
    /// The unknown flag, if one caused the error.
    pub unknown_flag: Option<String>,
}

impl Command {
    /// Parses a command line, without the program name.
    ///
    /// # Errors
    ///
    /// Returns the usage text if the operation or a flag is invalid, or if help was requested.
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

    /// Parses an MSR command line. An unknown flag prints the help and exits with status 0.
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

/// Returns whether the last argument is `--help`.
pub fn asks_for_help(arguments: &[String]) -> bool {
    arguments.last().is_some_and(|last| last == "--help")
}

/// Lists the flags of an operation, in the layout of the vendor's command reference.
fn options(operation: Operation, environment: &Environment) -> Usage {
    let line = |flag: &Flag| {
        let value = if flag.arity == Arity::Nothing {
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

/// Reports an unknown subcommand, with the message and exit status of the real bootstrappers' CLI library.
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
