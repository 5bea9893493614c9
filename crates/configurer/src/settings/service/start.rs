//! Evaluates the files of the engine's service: the flags that the engine gets, or why it does not start.

use std::collections::BTreeSet;
use std::fmt;

use super::syntax::{self, Variables};
use super::{References, SCRIPT_SETTINGS, ServiceFiles, canonical, unit_paths};
use crate::paths::LINUX;

const PACKAGED_PATH: &str = "/usr/lib/systemd/system/docker.service";

/// The relevant part of the vendor's unit, for hosts that do not have it yet.
const PACKAGED: &str =
    "[Service]\nExecStart=/usr/bin/dockerd -H fd:// --containerd=/run/containerd/containerd.sock";

const ENGINES: [&str; 4] = [
    "/usr/bin/dockerd",
    "/usr/sbin/dockerd",
    "/bin/dockerd",
    "dockerd",
];

/// The beginnings of the keys that neither prevent a start nor hide data.
const HARMLESS: &[&str] = &[
    "After",
    "Before",
    "CPUAccounting",
    "CPUQuota",
    "CPUShares",
    "CPUWeight",
    "Delegate",
    "Description",
    "Documentation",
    "Environment",
    "ExecReload",
    "KillMode",
    "Limit",
    "Nice",
    "OOMScoreAdjust",
    "Restart",
    "StartLimit",
    "TasksMax",
    "Timeout",
    "WantedBy",
    "Wants",
];

/// The variables that cannot prevent a start, in upper case.
const HARMLESS_VARIABLES: &[&str] = &[
    "ALL_PROXY",
    "DOCKER_MIN_API_VERSION",
    "FTP_PROXY",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "TZ",
];

/// The characters that begin a wildcard or a specifier in a path.
const PATTERN: [char; 4] = ['*', '?', '[', '%'];

const SHORT_FLAGS: [(&str, &str); 9] = [
    ("-D", "debug"),
    ("-G", "group"),
    ("-H", "host"),
    ("-b", "bridge"),
    ("-g", "graph"),
    ("-l", "log-level"),
    ("-p", "pidfile"),
    ("-s", "storage-driver"),
    ("-v", "version"),
];

/// How the engine would be started. The values may contain passwords.
#[derive(Default)]
pub struct Start {
    /// The arguments of the engine. With a `doubt`, they are only the words that were found.
    arguments: Vec<String>,
    /// Why the service would not start.
    pub defect: Option<Problem>,
    /// A required file or program that does not exist.
    pub missing: Option<Problem>,
    /// The paths of all such files and programs.
    pub missing_paths: BTreeSet<String>,
    /// Why the arguments are not known.
    pub doubt: Option<Problem>,
    /// The keys and values whose effect is not evaluated.
    pub other_settings: BTreeSet<(String, String)>,
    /// The file and the line of the last `ExecStart`.
    pub command_line: Option<(String, usize)>,
    pub references: References,
    /// The unit, its drop-ins and its environment files.
    sources: BTreeSet<String>,
}

/// A problem of one file. It quotes nothing but keys and paths.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub path: String,
    /// A phrase that follows the path.
    what: String,
}

/// A flag of the engine.
#[derive(PartialEq, Eq)]
pub struct Flag<'s> {
    /// The long name, without dashes.
    pub name: &'s str,
    pub value: Option<&'s str>,
}

/// An assignment in the section `Service`.
struct Setting {
    path: String,
    key: String,
    value: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.path, self.what)
    }
}

/// Records a problem, unless there is an earlier one.
fn report(first: &mut Option<Problem>, path: &str, what: impl Into<String>) {
    first.get_or_insert(Problem {
        path: path.to_owned(),
        what: what.into(),
    });
}

impl Start {
    pub fn with_systemd(files: &ServiceFiles) -> Self {
        let mut start = Self::default();
        let unit = unit_paths().find_map(|path| Some((files.text(&path)?, path)));
        let unit = unit.unwrap_or_else(|| (PACKAGED.to_owned(), PACKAGED_PATH.to_owned()));
        let drop_ins = files
            .drop_ins()
            .filter_map(|path| Some((files.text(path)?, path.clone())));
        let (mut settings, mut last) = (Vec::new(), unit.1.clone());
        for (text, path) in [unit].into_iter().chain(drop_ins) {
            start.sources.insert(files.resolve(&path));
            if start.read_unit(&path, &text, &mut settings) {
                let lines = (1..).zip(text.lines());
                let commands = lines
                    .filter(|(_, line)| line.split('=').next().map(str::trim) == Some("ExecStart"));
                start.command_line = commands.last().map(|(number, _)| (path.clone(), number));
                last = path;
            }
        }
        let variables = start.read_variables(files, &settings);
        for (name, value) in &variables {
            // A variable of the command line is judged by the flags that it yields.
            let is_expanded = settings.iter().any(|one| {
                one.key == "ExecStart" && one.value.replace("${", "$").contains(&format!("${name}"))
            });
            if !is_expanded && !HARMLESS_VARIABLES.contains(&name.to_uppercase().as_str()) {
                start.other_settings.insert((name.clone(), value.clone()));
            }
        }
        for setting in settings
            .iter()
            .filter(|one| one.key.starts_with("ExecStart"))
        {
            start.check_program(files, setting);
        }
        let commands = Vec::from_iter(settings.iter().filter(|one| one.key == "ExecStart"));
        match commands[..] {
            [] => report(
                &mut start.defect,
                &last,
                "leaves docker.service without `ExecStart`",
            ),
            [_] => {}
            _ => report(
                &mut start.defect,
                &last,
                "adds a second `ExecStart`; an empty one must come first",
            ),
        }
        if let Some(command) = commands.last() {
            start.read_command(command, &variables);
        }
        if start.doubt.is_some() {
            start.guess_arguments(files, variables);
        }
        start
    }

    /// For a host without systemd.
    pub fn with_init_script(files: &ServiceFiles) -> Self {
        let (mut start, path) = (Self::default(), "/etc/init.d/docker");
        report(&mut start.doubt, path, "is a script");
        start.sources.insert(path.to_owned());
        start.guess_arguments(files, Variables::new());
        start
    }

    /// Returns the arguments of the engine, or none if they are not known.
    pub fn arguments(&self) -> &[String] {
        match self.doubt {
            Some(_) => &[],
            None => &self.arguments,
        }
    }

    /// Returns the flags, which are a guess if there is a `doubt`.
    pub fn flags(&self) -> Vec<Flag<'_>> {
        let flags = self
            .arguments
            .iter()
            .enumerate()
            .filter_map(|(index, word)| {
                let (name, attached) = match word.strip_prefix("--") {
                    Some(long) => long.split_at(long.find('=').unwrap_or(long.len())),
                    None => SHORT_FLAGS
                        .iter()
                        .find_map(|(short, name)| Some((*name, word.strip_prefix(short)?)))?,
                };
                let value = match attached {
                    "" => self
                        .arguments
                        .get(index + 1)
                        .map(String::as_str)
                        .filter(|next| !next.starts_with('-')),
                    _ => Some(attached.strip_prefix('=').unwrap_or(attached)),
                };
                Some(Flag { name, value })
            });
        flags.collect()
    }

    /// Returns whether a flag sets `key`, so that the engine rejects it in `daemon.json`.
    pub fn passes(&self, key: &str) -> bool {
        // The engine merges these, or compares their inner keys.
        let may_conflict = self.doubt.is_none() && !matches!(key, "runtimes" | "proxies");
        may_conflict
            && self
                .flags()
                .iter()
                .any(|flag| config::setting_of_flag(flag.name) == key)
    }

    pub fn runs(&self, path: &str) -> bool {
        self.references.programs.contains(path)
    }

    pub fn depends_on(&self, path: &str) -> bool {
        let References { files, programs } = &self.references;
        let mut all = self.sources.iter().chain(files).chain(programs);
        let path = canonical(path);
        all.any(|one| match one.split_once(PATTERN) {
            Some((start, _)) => path.starts_with(&canonical(start)),
            None => path == canonical(one),
        })
    }

    /// Returns the files of the service that come neither from a package nor from `environment`.
    pub fn custom_files(&self) -> Vec<&str> {
        let is_custom = |path: &&str| !path.starts_with("/usr/lib/") && *path != crate::proxy::PATH;
        self.sources
            .iter()
            .map(String::as_str)
            .filter(is_custom)
            .collect()
    }

    /// Applies a unit or a drop-in to `settings`. Returns whether it assigns `ExecStart`.
    fn read_unit(&mut self, path: &str, text: &str, settings: &mut Vec<Setting>) -> bool {
        if syntax::has_broken_header(text) {
            report(&mut self.doubt, path, "has an invalid section header");
        }
        let mut has_command = false;
        for [section, key, value] in syntax::assignments(text) {
            let is_command = section == "[Service]" && key == "ExecStart";
            has_command |= is_command;
            if !is_command && !HARMLESS.iter().any(|start| key.starts_with(start)) {
                self.other_settings.insert((key.clone(), value.clone()));
            }
            match (section.as_str(), value.as_str()) {
                ("[Service]", "") => settings.retain(|one| one.key != key),
                ("[Service]", _) => settings.push(Setting {
                    path: path.to_owned(),
                    key,
                    value,
                }),
                _ => {}
            }
        }
        has_command
    }

    /// Environment files override `Environment`, regardless of their order.
    fn read_variables(&mut self, files: &ServiceFiles, settings: &[Setting]) -> Variables {
        let of = |key| settings.iter().filter(move |one| one.key == key);
        let words = of("Environment")
            .filter_map(|one| syntax::words(&one.value))
            .flatten();
        let pair = |word: String| {
            word.split_once('=')
                .map(|(name, value)| (name.to_owned(), value.replace("%%", "%")))
        };
        let mut variables = Variables::from_iter(words.filter_map(pair));
        for setting in of("EnvironmentFile") {
            let path = setting.value.trim_start_matches('-');
            self.references.files.insert(path.to_owned());
            if path.contains(PATTERN) || !path.starts_with('/') {
                report(
                    &mut self.doubt,
                    &setting.path,
                    "has an `EnvironmentFile` that is not a plain path",
                );
                continue;
            }
            if let Some(text) = files.text(path) {
                self.sources.insert(files.resolve(path));
                variables.extend(syntax::variables(&text));
            } else if path == setting.value {
                // Another unit may create a file in /run.
                let problem = match canonical(path).starts_with("/run/") {
                    true => &mut self.doubt,
                    false => {
                        self.missing_paths.insert(path.to_owned());
                        &mut self.missing
                    }
                };
                report(
                    problem,
                    &setting.path,
                    format!("requires the missing file {path}"),
                );
            }
        }
        variables
    }

    fn check_program(&mut self, files: &ServiceFiles, setting: &Setting) {
        let Some((prefix, words)) = split_command(&setting.value) else {
            return;
        };
        let is_optional = prefix.contains('-') && setting.key != "ExecStart";
        let is_plain = |path: &&String| path.starts_with('/') && !path.contains(['%', '$']);
        // The package provides the engine.
        if let Some(program) = words
            .first()
            .filter(is_plain)
            .filter(|path| *path != ENGINES[0])
        {
            self.references.programs.insert(program.clone());
            if !is_optional && !files.programs.contains(&canonical(program)) {
                self.missing_paths.insert(program.clone());
                report(
                    &mut self.missing,
                    &setting.path,
                    format!("runs {program}, which is missing or not executable"),
                );
            }
        }
    }

    fn read_command(&mut self, Setting { path, value, .. }: &Setting, variables: &Variables) {
        let Some((prefix, words)) = split_command(&value.replace("%%", "%")) else {
            return report(
                &mut self.defect,
                path,
                "has an unclosed quote in `ExecStart`",
            );
        };
        if !words
            .first()
            .is_some_and(|program| ENGINES.contains(&program.as_str()))
        {
            report(
                &mut self.doubt,
                path,
                "starts the engine through another program",
            );
        } else if value.replace("%%", "").contains(['%', '\\']) || prefix.contains([':', '@', '|'])
        {
            report(
                &mut self.doubt,
                path,
                "has a specifier, an escape or a prefix in `ExecStart`",
            );
        }
        self.arguments = words
            .iter()
            .skip(1)
            .flat_map(|word| syntax::expand(word, variables))
            .collect();
        // Validation passes its own `--config-file`.
        while let Some(at) = self
            .arguments
            .iter()
            .position(|word| word.split('=').next() == Some("--config-file"))
        {
            let file = match self.arguments.remove(at).split_once('=') {
                Some((_, file)) => file.to_owned(),
                None if at < self.arguments.len() => self.arguments.remove(at),
                None => String::new(),
            };
            if file != LINUX.daemon_json {
                report(&mut self.doubt, path, "passes another `--config-file`");
                self.sources.insert(file);
            }
        }
        if self
            .flags()
            .iter()
            .any(|flag| matches!(flag.name, "validate" | "version" | "help"))
        {
            report(
                &mut self.defect,
                path,
                "passes a flag with which the engine exits at once",
            );
            self.arguments.clear();
        }
    }

    /// Adds the words that a script may pass to the engine.
    fn guess_arguments(&mut self, files: &ServiceFiles, mut variables: Variables) {
        for path in SCRIPT_SETTINGS {
            if let Some(text) = files.text(path) {
                self.sources.insert(files.resolve(path));
                variables.extend(syntax::variables(&text));
            }
        }
        let texts = variables.values().chain(&self.arguments);
        self.arguments = texts.flat_map(|text| syntax::loose_words(text)).collect();
    }
}

/// Returns the prefix characters of a command, and its words.
fn split_command(value: &str) -> Option<(String, Vec<String>)> {
    let command = value.trim_start_matches(['-', '@', ':', '+', '!', '|']);
    Some((
        value[..value.len() - command.len()].to_owned(),
        syntax::words(command)?,
    ))
}
