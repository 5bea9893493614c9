//! The files of the engine's service on a Linux host. [`Start`] is what the service manager makes of them.

mod start;
mod syntax;
mod typos;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::Content;

pub use self::start::{Flag, Problem, Start};

/// The directories of units, the highest precedence first.
const DIRECTORIES: [&str; 8] = [
    "/etc/systemd/system.control",
    "/run/systemd/system.control",
    "/etc/systemd/system",
    "/run/systemd/system",
    "/run/systemd/generator",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];

const UNIT: &str = "docker.service";

/// The directories of drop-ins for the engine, and for all services.
const DROP_INS: [&str; 2] = ["docker.service.d", "service.d"];

/// The files that init scripts and wrappers read.
const SCRIPT_SETTINGS: [&str; 3] = [
    "/etc/default/docker",
    "/etc/sysconfig/docker",
    "/etc/conf.d/docker",
];

/// The files that were found. They may contain passwords.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceFiles {
    /// By the path behind any symbolic link.
    contents: BTreeMap<String, Arc<Content>>,
    links: BTreeMap<String, String>,
    programs: BTreeSet<String>,
}

/// A write or a removal of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    pub path: String,
    /// `None` for a removal.
    pub content: Option<Arc<Content>>,
    pub is_executable: bool,
}

/// The paths that a unit names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct References {
    files: BTreeSet<String>,
    programs: BTreeSet<String>,
}

impl References {
    pub fn extend(&mut self, other: Self) {
        self.files.extend(other.files);
        self.programs.extend(other.programs);
    }

    /// Returns the arguments of `read_engine_storage.sh` that read the service.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        let files = unit_paths()
            .chain(SCRIPT_SETTINGS.map(str::to_owned))
            .chain(self.files.clone());
        let drop_ins = drop_in_directories().map(|path| format!("drop-ins:{path}"));
        let programs = self.programs.iter().map(|path| format!("program:{path}"));
        files
            .map(|path| format!("file:{path}"))
            .chain(drop_ins)
            .chain(programs)
    }
}

impl ServiceFiles {
    /// Parses the output of `read_engine_storage.sh`.
    pub(crate) fn parse(output: &str) -> Self {
        let (mut found, mut texts) = (Self::default(), Vec::<(String, String)>::new());
        for (kind, rest) in output.lines().filter_map(|line| line.split_once(' ')) {
            match (kind, texts.last_mut()) {
                ("file", _) => texts.push((canonical(rest), String::new())),
                ("target", Some((path, _))) => {
                    let link = std::mem::replace(path, canonical(rest));
                    found.links.insert(link, path.clone());
                }
                ("|", Some((_, text))) => text.extend([rest, "\n"]),
                ("program", _) => drop(found.programs.insert(canonical(rest))),
                _ => {}
            }
        }
        for (path, text) in texts {
            found
                .contents
                .insert(path, Arc::new(Content::new(text.into_bytes(), false)));
        }
        found
    }

    /// Returns the files as they are after `edits`.
    #[must_use]
    pub fn with<'e>(&self, edits: impl IntoIterator<Item = &'e Edit>) -> Self {
        let mut files = self.clone();
        for edit in edits {
            let path = canonical(&edit.path);
            files.programs.remove(&path);
            files
                .programs
                .extend(edit.is_executable.then(|| path.clone()));
            files.contents.remove(&path);
            files
                .contents
                .extend(edit.content.clone().map(|content| (path, content)));
        }
        files
    }

    /// Returns the line and a description of a typo, if `edit` gives the unit or a drop-in new content.
    pub fn typo_in(&self, edit: &Edit) -> Option<(usize, &'static str)> {
        typos::first(self.new_unit_content(edit)?)
    }

    /// Like [`Self::typo_in`], for a line that systemd would ignore.
    pub fn ignored_line_in(&self, edit: &Edit) -> Option<(usize, &'static str)> {
        typos::first_ignored(self.new_unit_content(edit)?)
    }

    fn new_unit_content<'e>(&self, edit: &'e Edit) -> Option<&'e [u8]> {
        let content = edit.content.as_ref()?.expose();
        let new = String::from_utf8_lossy(content);
        if self
            .text(&edit.path)
            .is_some_and(|old| old.lines().eq(new.lines()))
        {
            return None;
        }
        let files = self.with([edit]);
        let mut units = unit_paths().chain(files.drop_ins().cloned());
        if !units.any(|path| files.resolve(&path) == canonical(&edit.path)) {
            return None;
        }
        Some(content)
    }

    fn resolve(&self, path: &str) -> String {
        let path = canonical(path);
        self.links.get(&path).cloned().unwrap_or(path)
    }

    fn text(&self, path: &str) -> Option<String> {
        let content = self.contents.get(&self.resolve(path))?;
        Some(String::from_utf8_lossy(content.expose()).into_owned())
    }

    /// Returns the drop-ins in the order in which they apply. One hides others of the same name.
    fn drop_ins(&self) -> impl Iterator<Item = &String> {
        let mut by_name = BTreeMap::new();
        for directory in drop_in_directories() {
            for path in self.contents.keys().chain(self.links.keys()) {
                if let Some((parent, name)) = path.rsplit_once('/')
                    && parent == directory
                    && name.ends_with(".conf")
                    && !name.starts_with('.')
                {
                    by_name.entry(name).or_insert(path);
                }
            }
        }
        by_name.into_values()
    }
}

/// Names what the engine needs to start, if `path` is one of its files.
pub fn dependency_of(path: &str) -> Option<&'static str> {
    let is_of = |unit: &str| {
        let mut rests = DIRECTORIES
            .iter()
            .filter_map(|one| path.strip_prefix(&format!("{one}/{unit}")));
        rests.any(|rest| rest.is_empty() || rest.starts_with(".d/"))
    };
    let is_setting = path.starts_with("/etc/containerd/") && !path.contains("/certs.d/");
    let unit = ["docker.socket", "containerd.service"]
        .into_iter()
        .find(|unit| is_of(unit));
    unit.or(is_setting.then_some("the settings of containerd"))
}

fn unit_paths() -> impl Iterator<Item = String> {
    DIRECTORIES.iter().map(|one| format!("{one}/{UNIT}"))
}

fn drop_in_directories() -> impl Iterator<Item = String> {
    DROP_INS
        .iter()
        .flat_map(|name| DIRECTORIES.map(|one| format!("{one}/{name}")))
}

/// Resolves the links to directories that the supported systems have.
fn canonical(path: &str) -> String {
    let links = [("/lib/", "/usr/lib/"), ("/var/run/", "/run/")];
    let resolved = links
        .iter()
        .find_map(|(link, target)| Some(format!("{target}{}", path.strip_prefix(link)?)));
    resolved.unwrap_or_else(|| path.to_owned())
}
