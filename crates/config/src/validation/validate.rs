//! Cross-field validation, which runs before any connection is opened.

use std::collections::HashMap;

use endpoint::Endpoint;

use crate::decoding::world::World;
use crate::diagnostics::code::Code;
use crate::diagnostics::problem::{Problem, Problems};
use crate::model::address::{self, Network};
use crate::model::connection;
use crate::model::engine;
use crate::model::host::{Host, Role};
use crate::model::mcr::Mcr;
use crate::model::networks::{POD_FLAG, POOL_FLAG, free_pool, networks_of, new_pools, overlaps};
use crate::model::partial::PartialConfig;
use crate::parsing::flags::Flags;
use crate::releases::compatibility::Compatibility;
use crate::schema::Stack;
use crate::text::node::{self, Node};
use crate::text::shown::quoted;
use crate::text::source::Span;
use crate::validation::{redacted, releases};

/// Runs all checks and records their problems.
pub(crate) fn check(config: &PartialConfig, root: &Node, problems: &Problems, world: &dyn World) {
    let check = Check { root, problems };
    check.manager(config);
    check.parity(config);
    check.client_certificates(config);
    check.duplicates(config);
    check.host_names(config);
    if Stack::of(root).has(Stack::Mke) {
        check.windows(config);
        check.registry(config);
        check.kind(config);
    } else {
        check.swarm_hosts(config);
    }
    check.controller_port(config);
    check.names(config);
    check.pod_network(config);
    check.engine_settings(config);
    check.releases(config, world.compatibility());
    check.cloud_provider(config);
    if !world.accepts_masks() {
        redacted::check(root, problems);
    }
}

struct Check<'a> {
    root: &'a Node,
    problems: &'a Problems,
}

impl Check<'_> {
    fn span(&self, path: &str) -> Span {
        node::find(self.root, path).unwrap_or_default()
    }

    fn error(&self, code: Code, path: &str, message: impl Into<String>) -> Problem {
        Problem::error(code, self.span(path), message).path(path)
    }

    /// Returns the path of the item that contains `flag` and `value`, falling back to `list`.
    fn flag_path(&self, list: &str, flag: &str, value: &str) -> String {
        let paths = (0..).map(|index| node::item_path(list, index));
        let mut items = paths.map_while(|path| {
            let steps = node::value(self.root, &path)?;
            Some((
                path,
                steps.scalar().map_or("", |scalar| scalar.text.as_str()),
            ))
        });
        let found = items.find(|(_, text)| text.contains(flag) && text.contains(value));
        found.map_or_else(|| list.to_owned(), |(path, _)| path)
    }

    /// Formats a flag for a message without revealing values from the environment.
    fn shown(&self, path: &str, flag: &str, value: &str) -> String {
        let scalar = node::value(self.root, path).and_then(Node::scalar);
        match scalar.and_then(|scalar| scalar.written.as_ref()) {
            Some(written) => quoted(written),
            None => quoted(&format!("{flag}={value}")),
        }
    }

    fn manager(&self, config: &PartialConfig) {
        if config.has_all_hosts && config.hosts.iter().all(|host| host.role != Role::Manager) {
            let message = "no host has the role `manager`";
            let problem = self.error(Code::NoManager, "spec.hosts", message);
            self.problems
                .add(problem.hint("give at least one host the role `manager`"));
        }
    }

    /// Warns about an even number of managers, because the last one adds no fault tolerance.
    fn parity(&self, config: &PartialConfig) {
        let managers = config
            .hosts
            .iter()
            .filter(|host| host.role == Role::Manager)
            .count();
        if !config.has_all_hosts || managers == 0 || managers % 2 == 1 {
            return;
        }
        let tolerated = match managers / 2 - 1 {
            0 => "no failure".to_owned(),
            1 => "only 1 failure".to_owned(),
            most => format!("only {most} failures"),
        };
        let message = format!(
            "{managers} managers tolerate {tolerated}, the same as {}: more than half of them must \
             be available",
            managers - 1
        );
        let span = self.span("spec.hosts");
        let problem = Problem::warning(Code::EvenManagers, span, message).path("spec.hosts");
        let hint = "add a manager, or set `role: worker` for one of them";
        self.problems.add(problem.hint(hint));
    }

    /// Checks the roles of WinRM hosts. For other connections, the OS is unknown until facts are
    /// gathered.
    fn windows(&self, config: &PartialConfig) {
        for host in &config.hosts {
            let role = match (&host.connection, host.role) {
                (Endpoint::WinRm(_), Role::Manager) => "manager",
                (Endpoint::WinRm(_), Role::Msr) => "msr",
                _ => continue,
            };
            let message = format!("a Windows host cannot have the role `{role}`");
            let path = format!("{}.role", host.path());
            let problem = self.error(Code::WindowsRole, &path, message);
            let hint = "use a Linux host, or set `role: worker`";
            self.problems.add(problem.hint(hint));
        }
    }

    /// Rejects the hosts that only a cluster with MKE can have.
    fn swarm_hosts(&self, config: &PartialConfig) {
        for host in &config.hosts {
            let (key, message, hint) = match (&host.connection, host.role) {
                (Endpoint::WinRm(_), _) => (
                    "winRM",
                    "`kind: swarm` does not support Windows hosts",
                    "use a Linux host",
                ),
                (_, Role::Msr) => (
                    "role",
                    "`kind: swarm` has only managers and workers",
                    "set `role: worker`, or change `kind`",
                ),
                _ => continue,
            };
            let path = node::key_path(&host.path(), key);
            let problem = self.error(Code::NotForKind, &path, message);
            self.problems.add(problem.hint(hint));
        }
    }

    fn client_certificates(&self, config: &PartialConfig) {
        for host in &config.hosts {
            let Endpoint::WinRm(win_rm) = &host.connection else {
                continue;
            };
            // An unreadable file is reported separately, so do not also report it as missing.
            let path_of = |key: &str| format!("{}.winRM.{key}", host.path());
            let is_set = |key: &str| {
                let value = node::value(self.root, &path_of(key)).filter(|value| !value.is_null());
                value.is_some_and(|value| value.scalar().is_none_or(|one| !one.text.is_empty()))
            };
            let (key, other) = match (&win_rm.tls.client_certificate, &win_rm.tls.client_key) {
                (Some(_), _) => ("certPath", "keyPath"),
                (None, Some(_)) => ("keyPath", "certPath"),
                (None, None) => continue,
            };
            let path = path_of(key);
            let ignored = |message: &str, hint: &str| {
                let problem = Problem::warning(Code::WithoutEffect, self.span(&path), message);
                problem.path(&path).hint(hint)
            };
            let problem = if !win_rm.use_https {
                let hint = "set `useHTTPS: true`, or remove `certPath` and `keyPath`";
                ignored("the client certificate is ignored without HTTPS", hint)
            } else if !is_set(other) {
                let message = format!("`{key}` is set without `{other}`");
                let problem = self.error(Code::ClientCertificate, &path, message);
                problem.hint("set both `certPath` and `keyPath`, or neither")
            } else if win_rm.password.is_some() || win_rm.use_ntlm == Some(true) {
                let message =
                    "`password` and `useNTLM` are ignored: the login uses the client certificate";
                ignored(message, "remove them, or remove `certPath` and `keyPath`")
            } else {
                continue;
            };
            self.problems.add(problem);
        }
    }

    /// Rejects duplicate hosts, because the same machine would be modified twice concurrently.
    fn duplicates(&self, config: &PartialConfig) {
        let mut seen = HashMap::new();
        for host in &config.hosts {
            let Some(first) = seen.insert(connection::identity(&host.connection), host) else {
                continue;
            };
            let message = format!(
                "host {} of the list, {}, is the same as host {}: same address, port and bastion",
                host.index + 1,
                quoted(host.address()),
                first.index + 1
            );
            let line = "remove one of them; the other one is in line";
            let problem = self.error(Code::DuplicateHost, &host.path(), message);
            self.problems
                .add(problem.also(self.span(&first.path()), line));
            seen.insert(connection::identity(&host.connection), first);
        }
    }

    /// Rejects names that also identify another host, because commands could go to the wrong host.
    fn host_names(&self, config: &PartialConfig) {
        let mut taken: HashMap<String, &Host> = HashMap::new();
        for host in &config.hosts {
            taken.insert(address::canonical(host.address()), host);
        }
        for host in &config.hosts {
            let Some(name) = &host.name else { continue };
            let other = *taken.entry(name.to_lowercase()).or_insert(host);
            if other.index == host.index {
                continue;
            }
            let path = node::key_path(&host.path(), "name");
            let number = other.index + 1;
            let message = format!("{} also matches host {number} of the list", quoted(name));
            let problem = self.error(Code::NameTaken, &path, message);
            self.problems
                .add(problem.also(self.span(&other.path()), "that host is in line"));
        }
    }

    fn registry(&self, config: &PartialConfig) {
        let host = config.hosts.iter().find(|host| host.role == Role::Msr);
        let Some(host) = host.filter(|_| !config.has_msr) else {
            return;
        };
        let path = format!("{}.role", host.path());
        let problem = self.error(
            Code::MsrWithoutSpec,
            &path,
            "the host has the role `msr`, but `spec.msr` is missing",
        );
        self.problems
            .add(problem.hint("add `spec.msr` with a `version`"));
    }

    /// Warns if `kind` or `spec.msr` contradicts the host roles. Only the roles determine which
    /// products are installed, as in all earlier releases.
    fn kind(&self, config: &PartialConfig) {
        if !config.has_all_hosts {
            return;
        }
        let has_hosts = config.hosts.iter().any(|host| host.role == Role::Msr);
        let kind = node::value(self.root, "kind").and_then(Node::scalar);
        let kind = kind.map_or("", |scalar| scalar.text.as_str());
        let (path, message, hint) = match (has_hosts, kind) {
            (false, _) if config.has_msr => (
                "spec.msr",
                "`spec.msr` has no effect: no host has the role `msr`",
                "set `role: msr` for the MSR hosts, or remove `spec.msr`",
            ),
            (false, "mke+msr") => (
                "kind",
                "`mke+msr` has no effect: no host has the role `msr`",
                "set `role: msr` for the MSR hosts, or write `kind: mke`",
            ),
            (true, "mke") => (
                "kind",
                "`mke` does not exclude MSR: hosts with the role `msr` still get MSR",
                "write `kind: mke+msr`",
            ),
            _ => return,
        };
        let problem = Problem::warning(Code::WithoutEffect, self.span(path), message);
        self.problems.add(problem.path(path).hint(hint));
    }

    fn controller_port(&self, config: &PartialConfig) {
        let Some(mke) = &config.mke else { return };
        let flag = "--controller-port";
        for given in mke.install_flags.values(flag) {
            if given.parse::<u16>().is_ok_and(|port| port > 0) {
                continue;
            }
            let path = self.flag_path("spec.mke.installFlags", flag, given);
            let message = format!("the value of `{flag}` is not a port");
            let problem = self.error(Code::ControllerPort, &path, message);
            self.problems
                .add(problem.hint("use a number between 1 and 65535"));
        }
    }

    /// Checks `--san` values. They are copied verbatim into certificates, so a URL would never
    /// match a host name.
    fn names(&self, config: &PartialConfig) {
        let Some(mke) = &config.mke else { return };
        let flag = "--san";
        for given in mke.install_flags.values(flag) {
            let name = given.strip_prefix("*.").unwrap_or(given);
            // Scripts print these words when a lookup fails.
            let is_nothing = ["null", "none", "undefined"].contains(&name.to_lowercase().as_str());
            let why = match address::check(name) {
                Ok(()) if !is_nothing => continue,
                Ok(()) => "looks like an empty value from a script".to_owned(),
                Err(error) => error.to_string(),
            };
            let path = self.flag_path("spec.mke.installFlags", flag, given);
            let message = format!("{} {why}", self.shown(&path, flag, given));
            let problem = Problem::warning(Code::San, self.span(&path), message).path(&path);
            let hint = "specify the host name or address that clients use for the cluster, as in \
                        `--san=mke.example.com`";
            self.problems.add(problem.hint(hint));
        }
    }

    /// Checks `mcrConfig` keys. An engine fails to start with a setting that it does not support.
    fn engine_settings(&self, config: &PartialConfig) {
        let unset = Mcr::default();
        let mcr = config.mcr.as_ref().unwrap_or(&unset);
        // If the installed engine is kept, its version is unknown.
        let major = mcr.major().filter(|_| !mcr.keeps_engines());
        for host in &config.hosts {
            let block = node::key_path(&host.path(), "mcrConfig");
            for (key, value) in &host.mcr_config {
                let Some((code, message, hint)) =
                    engine::misnamed(key, value, mcr.channel_name(), major)
                else {
                    continue;
                };
                let path = node::key_path(&block, key);
                // Redact the value, because the key may be a misspelled secret name.
                if let Some(node) = node::value(self.root, &path) {
                    self.problems.hide_all(node);
                }
                let span = node::key_place(self.root, &path).unwrap_or_default();
                let problem = Problem {
                    severity: code.severity(),
                    ..Problem::error(code, span, message)
                };
                self.problems.add(problem.path(path).hint(hint));
            }
        }
    }

    /// Warns about an incompatible channel. The MKE installer rejects engines that are too old.
    fn releases(&self, config: &PartialConfig, compatibility: &Compatibility) {
        let channel = config.mcr.as_ref().and_then(Mcr::channel);
        let (Some(mke), Some(mcr)) = (&config.mke, channel) else {
            return;
        };
        if let Some(incompatibility) = releases::incompatibility(compatibility, mke, mcr) {
            let path = "spec.mcr.channel";
            let problem = Problem::warning(
                Code::Incompatibility,
                self.span(path),
                incompatibility.message,
            );
            self.problems
                .add(problem.path(path).hint(incompatibility.hint));
        }
        let msr = config.msr.as_ref();
        for (path, message) in releases::newer_than_known(compatibility, mke, mcr, msr) {
            let problem = Problem::warning(Code::NewerRelease, self.span(path), message);
            let hint = "read the vendor's release notes; `--compatibility FILE` adds the release";
            self.problems.add(problem.path(path).hint(hint));
        }
    }

    /// Compares the cloud provider with the MKE release.
    fn cloud_provider(&self, config: &PartialConfig) {
        let Some(mke) = &config.mke else { return };
        let flag = "--cloud-provider";
        let (provider, path) = match (mke.install_flags.value(flag), &mke.cloud) {
            (Some(given), _) => (given, self.flag_path("spec.mke.installFlags", flag, given)),
            (None, Some(cloud)) => (&*cloud.provider, "spec.mke.cloud.provider".to_owned()),
            (None, None) => return,
        };
        let version = &mke.version;
        let problem = match (provider, version.major(), version.minor(), version.patch()) {
            ("aws", 3, 7, ..12) => {
                let message = format!("the cloud provider `aws` does not work in MKE {version}");
                let problem = self.error(Code::BrokenProvider, &path, message);
                problem.hint("set `spec.mke.version` to 3.7.12 or newer")
            }
            ("azure" | "openstack", 3, 8.., _) => {
                let message = format!(
                    "Kubernetes has removed the built-in cloud provider `{provider}`, so MKE {version} may reject it"
                );
                let problem = Problem::warning(Code::RemovedProvider, self.span(&path), message);
                let hint = "check the vendor's installation guide for this release";
                problem.path(&path).hint(hint)
            }
            _ => return,
        };
        self.problems.add(problem);
    }

    /// Checks that the pod network does not overlap the swarm's address pools.
    fn pod_network(&self, config: &PartialConfig) {
        let Some(mcr) = &config.mcr else { return };
        let swarm_flags = &mcr.swarm_install_flags;
        self.networks(swarm_flags, "spec.mcr.swarmInstallFlags", POOL_FLAG);
        let Some(mke) = &config.mke else { return };
        self.networks(&mke.install_flags, "spec.mke.installFlags", POD_FLAG);
        // A new swarm is automatically given a pool that avoids the pod network.
        if !swarm_flags.has(POOL_FLAG) && free_pool(mke, &[]).is_some() {
            return;
        }
        let pools = new_pools(swarm_flags);
        for (pod, pool) in overlaps(mke, &pools) {
            let path = self.flag_path(pod.key, pod.name, &pod.network);
            // The settings may contain secrets, so they are not quoted.
            let pods = if pod.name == POD_FLAG {
                self.shown(&path, POD_FLAG, &pod.network)
            } else {
                quoted(pod.name)
            };
            let whose = if swarm_flags.has(POOL_FLAG) {
                let path = self.flag_path("spec.mcr.swarmInstallFlags", POOL_FLAG, pool);
                self.shown(&path, POOL_FLAG, pool)
            } else {
                format!("the default address pool {} of the swarm", quoted(pool))
            };
            let message = format!("{pods} overlaps with {whose}");
            let hint = format!(
                "set another `{POOL_FLAG}` in `spec.mcr.swarmInstallFlags`; an existing swarm \
                 keeps its pool"
            );
            let span = self.span(&path);
            let problem = Problem::warning(Code::NetworkOverlap, span, message).path(&path);
            self.problems.add(problem.hint(hint));
        }
    }

    /// Reports values of `flag` that are not valid networks.
    fn networks(&self, flags: &Flags, list: &str, flag: &str) {
        for value in flags.values(flag) {
            if value.is_empty() || networks_of(value).all(|one| Network::parse(one).is_some()) {
                continue;
            }
            let path = self.flag_path(list, flag, value);
            let message = format!("the value of `{flag}` is not a network");
            let hint = "use an address with a prefix length, as in `172.30.0.0/16`";
            let problem = self.error(Code::Network, &path, message);
            self.problems.add(problem.hint(hint));
        }
    }
}
