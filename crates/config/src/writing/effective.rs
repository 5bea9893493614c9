//! Serializes the effective configuration: every key that has a value, including defaults.

use std::path::Path;

use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint, WinRmEndpoint};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::Value as Json;

use crate::diagnostics::secret::{self, REDACTED};
use crate::diagnostics::secret_values::{MIN_LENGTH, is_secret_label};
use crate::diagnostics::shell_words::program_name;
use crate::model::backup::Backup;
use crate::model::certificates::CertificateParts;
use crate::model::config::{Config, Secrets};
use crate::model::files::HostFile;
use crate::model::host::{Hooks, Host};
use crate::model::mcr::{Channel, Mcr, PackageSource};
use crate::model::mke::Mke;
use crate::model::msr::{Msr, ReplicaIds};
use crate::model::update::{DRAINS, ENGINES, POLICIES, Share, Update};
use crate::parsing::flags::Flags;
use crate::schema::{self, Block, Kind, Stack};
use crate::text::CURRENT;
use crate::text::node::{self, Node};
use crate::text::source::SIMULATED;
use crate::text::yaml_out::{self, Tree};

impl Config {
    /// Returns the effective configuration, including defaults, as YAML that can be loaded again.
    /// File references are preserved. Secrets are redacted unless `secrets` is [`Secrets::Shown`].
    pub fn to_yaml(&self, secrets: Secrets) -> String {
        self.yaml(&tree(self, secrets, HookText::Commands))
    }

    /// Like [`Self::to_yaml`], for readers outside the site. Of hooks, it has only the programs.
    pub fn to_shared_yaml(&self) -> String {
        self.yaml(&tree(self, Secrets::Masked, HookText::ProgramNames))
    }

    fn yaml(&self, tree: &Tree) -> String {
        let text = yaml_out::write(tree);
        if self.is_simulated() {
            return format!("{SIMULATED}\n{text}");
        }
        text
    }

    /// Like [`Self::to_yaml`], but returns JSON, which can also be loaded again.
    pub fn to_json(&self, secrets: Secrets) -> Json {
        json(tree(self, secrets, HookText::Commands))
    }
}

fn json(tree: Tree) -> Json {
    match tree {
        Tree::Text(text) | Tree::Noted(text, _) => text.into(),
        Tree::Word(word) => serde_json::from_str(&word).unwrap_or_else(|_| word.into()),
        Tree::List(items) => items.into_iter().map(json).collect(),
        Tree::Map(entries) => entries
            .into_iter()
            .map(|(key, value)| (key, json(value)))
            .collect(),
    }
}

#[derive(Clone, Copy)]
enum HookText {
    Commands,
    ProgramNames,
}

fn tree(config: &Config, secrets: Secrets, hooks: HookText) -> Tree {
    let writer = Writer {
        shown: secrets == Secrets::Shown,
        hooks,
        keeps_engines: config.mcr.keeps_engines(),
        root: &config.document.root,
    };
    let hosts = config.hosts.iter().map(|host| writer.host(host)).collect();
    let mut spec = Map::default();
    spec.put("hosts", Tree::List(hosts));
    spec.put("mcr", writer.mcr(&config.mcr));
    spec.some("mke", config.mke.as_ref().map(|mke| writer.mke(mke)));
    spec.some("msr", config.msr.as_ref().map(|msr| writer.msr(msr)));
    let mut cluster = Map::default();
    cluster.put("prune", switch(config.cluster.prune));
    cluster.put("protect", switch(config.cluster.protect));
    let remove = Vec::from_iter(config.cluster.remove.iter().map(|id| plain(id)));
    cluster.some("remove", (!remove.is_empty()).then_some(Tree::List(remove)));
    spec.put("cluster", cluster.done());
    spec.put("update", update(&config.update));
    let disposable: Vec<_> = config.data.disposable.iter().map(|it| plain(it)).collect();
    if !disposable.is_empty() {
        let mut data = Map::default();
        data.put("disposable", Tree::List(disposable));
        spec.put("data", data.done());
    }
    spec.some("backup", backup(&config.backup));
    let mut metadata = Map::default();
    metadata.put("name", plain(&config.name));
    let mut root = Map::default();
    root.put("apiVersion", plain(CURRENT));
    root.put("kind", plain(&config.kind));
    root.put("metadata", metadata.done());
    let mut spec = spec.done();
    omit_unsupported(&mut spec, &schema::SPEC, config.stack());
    if secrets == Secrets::Masked {
        mask(&mut spec, &config.document.embedded.values);
    }
    root.put("spec", spec);
    root.done()
}

/// Removes the keys that need more than `stack`, because they would not load.
fn omit_unsupported(tree: &mut Tree, block: &Block, stack: Stack) {
    match tree {
        Tree::Text(_) | Tree::Noted(..) | Tree::Word(_) => {}
        Tree::List(items) => {
            for item in items {
                omit_unsupported(item, block, stack);
            }
        }
        Tree::Map(entries) => {
            entries.retain(|(name, _)| block.key(name).is_none_or(|key| stack.has(key.needs)));
            for (name, value) in entries {
                if let Some(Kind::One(inner) | Kind::Many(inner)) =
                    block.key(name).map(|key| &key.kind)
                {
                    omit_unsupported(value, inner, stack);
                }
            }
        }
    }
}

/// Redacts the secrets that are part of other values.
fn mask(tree: &mut Tree, secrets: &[SecretString]) {
    match tree {
        Tree::Text(text) | Tree::Noted(text, _) => {
            for secret in secrets.iter().map(SecretString::expose_secret) {
                if secret.len() >= MIN_LENGTH && text.contains(secret) {
                    *text = text.replace(secret, REDACTED);
                }
            }
        }
        Tree::Word(_) => {}
        Tree::List(items) => items.iter_mut().for_each(|item| mask(item, secrets)),
        Tree::Map(entries) => entries.iter_mut().for_each(|(_, item)| mask(item, secrets)),
    }
}

fn update(update: &Update) -> Tree {
    let mut map = Map::default();
    let share = update.max_unavailable.map(|share| match share {
        Share::Hosts(hosts) => number(hosts),
        Share::Percent(percent) => plain(&format!("{percent}%")),
    });
    map.some("maxUnavailable", share);
    map.put("maxFailures", number(update.max_failures));
    map.put("drain", word(&DRAINS, update.drain));
    let timeout = match update.drain_timeout.as_secs() {
        seconds if seconds % 60 == 0 => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    };
    map.put("drainTimeout", plain(&timeout));
    map.put("drainPolicy", word(&POLICIES, update.drain_policy));
    let ignored = Vec::from_iter(update.ignore_workloads.iter().map(|name| plain(name)));
    map.some(
        "ignoreWorkloads",
        (!ignored.is_empty()).then_some(Tree::List(ignored)),
    );
    map.put("mcr", word(&ENGINES, update.mcr));
    map.done()
}

fn backup(backup: &Backup) -> Option<Tree> {
    let mut map = Map::default();
    map.some("directory", backup.directory.as_deref().map(path));
    map.some(
        "passphraseFile",
        backup.passphrase_file.as_deref().map(path),
    );
    map.some("keep", backup.keep.map(number));
    (!map.0.is_empty()).then(|| map.done())
}

/// Returns the keyword for `value`.
fn word<T: PartialEq>(words: &[(&str, T)], value: T) -> Tree {
    let found = words.iter().find(|(_, one)| *one == value);
    plain(found.map_or("", |(word, _)| word))
}

/// A builder for a mapping.
#[derive(Default)]
struct Map(Vec<(String, Tree)>);

impl Map {
    fn put(&mut self, key: &str, value: Tree) {
        self.0.push((key.to_owned(), value));
    }

    fn some(&mut self, key: &str, value: Option<Tree>) {
        if let Some(value) = value {
            self.put(key, value);
        }
    }

    fn done(self) -> Tree {
        Tree::Map(self.0)
    }
}

fn switch(value: bool) -> Tree {
    Tree::Word(value.to_string())
}

fn number(value: impl ToString) -> Tree {
    Tree::Word(value.to_string())
}

/// Returns a string node, escaped so that loading it yields the same string.
fn plain(text: &str) -> Tree {
    Tree::Text(escaped(text))
}

/// Escapes each `$` that would start a variable reference by doubling it.
pub(crate) fn escaped(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        out.push(c);
        let begins = |next: &char| next.is_alphabetic() || matches!(next, '_' | '{' | '$');
        if c == '$' && chars.peek().is_some_and(begins) {
            out.push('$');
        }
    }
    out
}

fn path(path: &Path) -> Tree {
    plain(&path.display().to_string())
}

fn ssh(ssh: &SshEndpoint) -> Tree {
    let mut map = Map::default();
    map.put("address", plain(&ssh.address));
    map.some("port", ssh.port.map(number));
    map.some("user", ssh.user.as_deref().map(plain));
    map.some("keyPath", ssh.key_path.as_deref().map(path));
    map.some("hostKey", ssh.host_key.as_deref().map(plain));
    map.some("bastion", ssh.bastion.as_deref().map(self::ssh));
    map.done()
}

struct Writer<'c> {
    shown: bool,
    hooks: HookText,
    /// The current format can say this only for each host.
    keeps_engines: bool,
    root: &'c Node,
}

impl Writer<'_> {
    fn secret(&self, secret: &SecretString) -> Tree {
        if self.shown {
            return plain(secret.expose_secret());
        }
        Tree::Text(REDACTED.to_owned())
    }

    /// Redacts `text` if it looks like a secret or came from the environment. Redacts nothing with
    /// [`Secrets::Shown`].
    fn maybe_secret(&self, text: &str, path: &str) -> Tree {
        let scalar = node::value(self.root, path).and_then(Node::scalar);
        let is_foreign = scalar.is_some_and(|scalar| scalar.written.is_some());
        if !self.shown && (is_foreign || secret::is_secret_text(text)) {
            return Tree::Text(REDACTED.to_owned());
        }
        plain(text)
    }

    /// Returns a file path, annotated with the size of the content.
    fn file(&self, file: Option<&Path>, content: Option<&SecretString>) -> Option<Tree> {
        let size = content.map_or(0, |content| content.expose_secret().len());
        let name = escaped(&file?.display().to_string());
        Some(Tree::Noted(name, format!("{size} bytes")))
    }

    /// Returns the inline content. Content from a file is omitted unless secrets are shown.
    fn content(&self, file: Option<&Path>, content: Option<&SecretString>) -> Option<Tree> {
        content
            .filter(|_| self.shown || file.is_none())
            .map(|content| self.secret(content))
    }

    fn host(&self, host: &Host) -> Tree {
        let mut map = Map::default();
        map.put("role", plain(&host.role.to_string()));
        map.some("name", host.name.as_deref().map(plain));
        match &host.connection {
            Endpoint::Ssh(block) => map.put("ssh", ssh(block)),
            Endpoint::OpenSsh(block) => map.put("openSSH", self.open_ssh(block)),
            Endpoint::WinRm(block) => map.put("winRM", self.win_rm(block)),
            Endpoint::Local => {
                let mut local = Map::default();
                local.put("enabled", switch(true));
                map.put("localhost", local.done());
            }
        }
        let text = |text: &Option<String>| text.as_deref().map(plain);
        map.some("privateInterface", text(&host.private_interface));
        map.some("swarmAddress", text(&host.swarm_address));
        let below = |key: &str| node::key_path(&host.path(), key);
        let config = host.mcr_config.iter();
        let config: Vec<(String, Tree)> = config
            .map(|(key, value)| {
                let path = node::key_path(&below("mcrConfig"), key);
                (key.clone(), self.json(key, value, &path))
            })
            .collect();
        map.some(
            "mcrConfig",
            (!config.is_empty()).then_some(Tree::Map(config)),
        );
        let environment = self.environment(host, &below("environment"));
        map.some("environment", environment);
        map.some("labels", self.labels(host, &below("labels")));
        if host.hooks != Hooks::default() {
            map.put("hooks", self.hooks(&host.hooks, &below("hooks")));
        }
        let kept = host.kept_files.iter();
        let kept = kept.map(|dst| Tree::Map(vec![("dst".to_owned(), plain(dst))]));
        let files = Vec::from_iter(
            host.files
                .iter()
                .map(|file| self.host_file(file))
                .chain(kept),
        );
        map.some("files", (!files.is_empty()).then_some(Tree::List(files)));
        map.some("imageDir", host.image_dir.as_deref().map(path));
        map.put("sudodocker", switch(host.sudodocker));
        map.put("sudooverride", switch(host.sudooverride));
        let password = host.sudo_password.as_ref();
        map.some("sudoPassword", password.map(|it| self.secret(it)));
        let is_kept = host.mcrupgradeskip || self.keeps_engines;
        map.put("mcrupgradeskip", switch(is_kept));
        map.done()
    }

    fn host_file(&self, file: &HostFile) -> Tree {
        let (mut map, content) = (Map::default(), file.content.expose());
        map.put("dst", plain(&file.dst));
        match &file.src {
            Some(src) => {
                let name = escaped(&src.display().to_string());
                map.put("src", Tree::Noted(name, format!("{} bytes", content.len())));
            }
            None => {
                let text = String::from_utf8_lossy(content).into_owned();
                map.put("data", self.secret(&text.into()));
            }
        }
        map.some("perm", file.perm.map(|mode| plain(&format!("{mode:04o}"))));
        map.some("user", file.user.as_deref().map(plain));
        map.some("group", file.group.as_deref().map(plain));
        map.done()
    }

    fn environment(&self, host: &Host, path: &str) -> Option<Tree> {
        let entries = host.environment.iter().map(|(name, value)| {
            let value = if secret::is_secret_host_variable(name) && !self.shown {
                Tree::Text(REDACTED.to_owned())
            } else {
                self.maybe_secret(value, &node::key_path(path, name))
            };
            (name.clone(), value)
        });
        (!host.environment.is_empty()).then(|| Tree::Map(entries.collect()))
    }

    fn labels(&self, host: &Host, path: &str) -> Option<Tree> {
        let entries = host.labels.iter().map(|(key, value)| {
            let value = match is_secret_label(key) && !self.shown {
                true => Tree::Text(REDACTED.to_owned()),
                false => self.maybe_secret(value, &node::key_path(path, key)),
            };
            (key.clone(), value)
        });
        (!host.labels.is_empty()).then(|| Tree::Map(entries.collect()))
    }

    fn hooks(&self, hooks: &Hooks, path: &str) -> Tree {
        let mut map = Map::default();
        for (name, pair) in [
            ("apply", &hooks.apply),
            ("maintenance", &hooks.maintenance),
            ("reset", &hooks.reset),
        ] {
            let mut inner = Map::default();
            for (when, commands) in [
                ("before", &pair.before),
                ("afterFiles", &pair.after_files),
                ("after", &pair.after),
            ] {
                let path = node::key_path(&node::key_path(path, name), when);
                let commands = match self.hooks {
                    HookText::Commands => self.texts(commands, &path),
                    HookText::ProgramNames => self.program_names(commands, &path),
                };
                inner.some(when, commands);
            }
            map.some(name, (!inner.0.is_empty()).then(|| inner.done()));
        }
        map.done()
    }

    /// The names are comments, so that a rehearsal does not run the programs without arguments.
    fn program_names(&self, commands: &[String], path: &str) -> Option<Tree> {
        let items = commands.iter().enumerate().map(|(index, command)| {
            let node = node::value(self.root, &node::item_path(path, index));
            let written = node.and_then(|node| node.scalar()?.written.as_deref());
            match program_name(written.unwrap_or(command)) {
                Some(name) => Tree::Noted(REDACTED.to_owned(), name.to_owned()),
                None => Tree::Text(REDACTED.to_owned()),
            }
        });
        (!commands.is_empty()).then(|| Tree::List(items.collect()))
    }

    fn texts(&self, texts: &[String], path: &str) -> Option<Tree> {
        let items = texts.iter().enumerate();
        let items =
            items.map(|(index, text)| self.maybe_secret(text, &node::item_path(path, index)));
        (!texts.is_empty()).then(|| Tree::List(items.collect()))
    }

    fn json(&self, key: &str, value: &Json, path: &str) -> Tree {
        match value {
            Json::Object(entries) => {
                let each = |(key, value): (&String, &Json)| {
                    (
                        key.clone(),
                        self.json(key, value, &node::key_path(path, key)),
                    )
                };
                Tree::Map(entries.iter().map(each).collect())
            }
            Json::Array(items) => {
                let each = items.iter().enumerate();
                let each =
                    each.map(|(index, item)| self.json(key, item, &node::item_path(path, index)));
                Tree::List(each.collect())
            }
            _ if !self.shown && secret::is_secret_name(key) => Tree::Text(REDACTED.to_owned()),
            Json::String(text) => self.maybe_secret(text, path),
            Json::Null | Json::Bool(_) | Json::Number(_) => Tree::Word(value.to_string()),
        }
    }

    fn open_ssh(&self, block: &OpenSshEndpoint) -> Tree {
        let mut map = Map::default();
        map.put("address", plain(&block.address));
        map.some("port", block.port.map(number));
        map.some("user", block.user.as_deref().map(plain));
        map.some("keyPath", block.key_path.as_deref().map(path));
        map.some("configPath", block.config_path.as_deref().map(path));
        let options = block.options.iter();
        let options: Vec<(String, Tree)> = options
            .map(|(name, values)| {
                let mut values = values.iter().map(|value| self.maybe_secret(value, ""));
                let value = match values.len() {
                    1 => values.next(),
                    _ => None,
                };
                let value = value.unwrap_or_else(|| Tree::List(values.collect()));
                (name.clone(), value)
            })
            .collect();
        map.some(
            "options",
            (!options.is_empty()).then_some(Tree::Map(options)),
        );
        map.put("disableMultiplexing", switch(block.disable_multiplexing));
        map.done()
    }

    fn win_rm(&self, block: &WinRmEndpoint) -> Tree {
        let mut map = Map::default();
        map.put("address", plain(&block.address));
        map.put("user", plain(&block.user));
        map.put("port", number(block.port));
        map.some(
            "password",
            block.password.as_ref().map(|it| self.secret(it)),
        );
        map.put("useHTTPS", switch(block.use_https));
        map.put("insecure", switch(block.tls.insecure));
        map.some("useNTLM", block.use_ntlm.map(switch));
        map.some("caCertPath", block.tls.ca_path.as_deref().map(path));
        map.some(
            "certPath",
            block.tls.client_certificate.as_deref().map(path),
        );
        map.some("keyPath", block.tls.client_key.as_deref().map(path));
        map.some("tlsServerName", block.tls.server_name.as_deref().map(plain));
        map.some("bastion", block.bastion.as_deref().map(ssh));
        map.done()
    }

    fn flags(&self, flags: &Flags) -> Option<Tree> {
        let words = if self.shown {
            flags.shell_words()
        } else {
            flags.masked()
        };
        let items = words.iter().map(|word| plain(word)).collect();
        (!flags.is_empty()).then_some(Tree::List(items))
    }

    fn mcr(&self, mcr: &Mcr) -> Tree {
        let mut map = Map::default();
        match &mcr.source {
            PackageSource::Channel(channel) => self.channel(&mut map, channel),
            PackageSource::Packages(names) => {
                map.put(
                    "packages",
                    Tree::List(names.iter().map(|name| plain(name)).collect()),
                );
            }
            PackageSource::Distribution => {}
        }
        map.some("swarmInstallFlags", self.flags(&mcr.swarm_install_flags));
        let commands = &mcr.swarm_update_commands;
        let commands = self.texts(commands, "spec.mcr.swarmUpdateCommands");
        map.some("swarmUpdateCommands", commands);
        map.done()
    }

    fn channel(&self, map: &mut Map, channel: &Channel) {
        map.put("channel", plain(&channel.name));
        map.put("repoURL", self.maybe_secret(&channel.repo_url, ""));
        let keys = channel.repo_keys.iter().map(|key| plain(key)).collect();
        map.some(
            "repoKeys",
            (!channel.repo_keys.is_empty()).then_some(Tree::List(keys)),
        );
        let installer = self.maybe_secret(&channel.install_url_windows, "");
        map.put("installURLWindows", installer);
        let sha256 = channel.installer_sha256.as_deref().map(plain);
        map.some("installURLWindowsChecksum", sha256);
        map.some(
            "license",
            channel.license.as_ref().map(|it| self.secret(it)),
        );
        map.put("prune", switch(channel.prune));
    }

    fn mke(&self, mke: &Mke) -> Tree {
        let mut map = Map::default();
        map.put("version", plain(mke.version.as_str()));
        map.put("imageRepo", plain(&mke.image_repo));
        map.some("adminUsername", mke.admin_username.as_deref().map(plain));
        map.some(
            "adminPassword",
            mke.admin_password.as_ref().map(|it| self.secret(it)),
        );
        map.some("installFlags", self.flags(&mke.install_flags));
        map.some("upgradeFlags", self.flags(&mke.upgrade_flags));
        let (file, data) = (mke.config_file.as_deref(), mke.config_data.as_ref());
        map.some("configFile", self.file(file, data));
        map.some("configData", self.content(file, data));
        let license = mke.license_file_path.as_deref();
        map.some("licenseFilePath", self.file(license, mke.license.as_ref()));
        self.certificates(&mke.certificate_parts, &mut map);
        if let Some(cloud) = &mke.cloud {
            let mut inner = Map::default();
            inner.put("provider", plain(&cloud.provider));
            let (file, data) = (cloud.config_file.as_deref(), cloud.config_data.as_ref());
            inner.some("configFile", self.file(file, data));
            inner.some("configData", self.content(file, data));
            map.put("cloud", inner.done());
        }
        map.put("nodesHealthRetry", number(mke.nodes_health_retry));
        map.done()
    }

    fn msr(&self, msr: &Msr) -> Tree {
        let mut map = Map::default();
        map.put("version", plain(msr.version.as_str()));
        map.put("imageRepo", plain(&msr.image_repo));
        map.some("installFlags", self.flags(&msr.install_flags));
        map.some("upgradeFlags", self.flags(&msr.upgrade_flags));
        let ids = match msr.replica_ids {
            ReplicaIds::Random => "random",
            ReplicaIds::Sequential => "sequential",
        };
        map.put("replicaIDs", plain(ids));
        self.certificates(&msr.certificates, &mut map);
        map.done()
    }

    fn certificates(&self, parts: &CertificateParts, map: &mut Map) {
        for (part, path, data) in [
            (&parts.ca, "caCertPath", "caCertData"),
            (&parts.cert, "certPath", "certData"),
            (&parts.key, "keyPath", "keyData"),
        ] {
            let (file, content) = (part.path.as_deref(), part.data.as_ref());
            map.some(path, self.file(file, content));
            map.some(data, self.content(file, content));
        }
    }
}
