//! `files` of a host: local files and texts that launchpad writes to the host.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use crate::decoding::content::Content;
use crate::decoding::decode::{Fields, Value};
use crate::decoding::placeholder;
use crate::diagnostics::code::Code;
use crate::schema;
use crate::text::host_path::{self, is_below, is_windows_path, path_key};

const ENGINE_SETTINGS: &str = "use `mcrConfig`";
const ENVIRONMENT: &str = "use `environment`";
const REPOSITORY: &str = "use `spec.mcr.repoURL` and `spec.mcr.channel`";
const CLOUD: &str = "use `spec.mke.cloud`";
const OTHER_PATH: &str = "choose another path";

/// The files and directories that launchpad writes or removes for other keys, each with a hint.
const MANAGED: &[(&str, &str)] = &[
    ("/etc/docker/daemon.json", ENGINE_SETTINGS),
    (r"C:\ProgramData\docker\config\daemon.json", ENGINE_SETTINGS),
    ("/etc/environment", ENVIRONMENT),
    (
        "/etc/systemd/system/docker.service.d/http-proxy.conf",
        ENVIRONMENT,
    ),
    ("/etc/apt/sources.list.d/mirantis.sources", REPOSITORY),
    ("/etc/yum.repos.d/docker-ee.repo", REPOSITORY),
    ("/etc/zypp/repos.d/mirantis.repo", REPOSITORY),
    (
        "/usr/share/keyrings/mirantis-archive-keyring.gpg",
        REPOSITORY,
    ),
    ("/etc/kubernetes/azure.json", CLOUD),
    ("/etc/kubernetes/openstack.conf", CLOUD),
    ("/etc/docker/key.json", OTHER_PATH),
    (r"C:\ProgramData\docker\config\key.json", OTHER_PATH),
    ("/var/lib/docker", OTHER_PATH),
    ("/var/lib/launchpad", OTHER_PATH),
    ("/run/launchpad", OTHER_PATH),
    ("/var/run/launchpad", OTHER_PATH),
    (r"C:\Program Files\launchpad", OTHER_PATH),
];

/// An entry of `files`.
#[derive(Debug, Clone)]
pub struct HostFile {
    /// The absolute path on the host. A Windows path has backslashes.
    pub dst: String,
    /// The local file with the content, or `None` if the content is `data`.
    pub src: Option<PathBuf>,
    /// Shared by all entries with the same `src`.
    pub content: Arc<Content>,
    /// The permission bits.
    pub perm: Option<u32>,
    /// The name or id of the owner.
    pub user: Option<String>,
    /// The name or id of the group.
    pub group: Option<String>,
}

/// Returns a hint if launchpad manages `path` for another key, or needs a directory there.
pub fn managed_path_hint(path: &str) -> Option<&'static str> {
    // The license is in the data directory of the engine, which can be anywhere.
    if path_key(path).rsplit(['/', '\\']).next() == Some("docker.lic") {
        return Some("use `spec.mcr.license`");
    }
    MANAGED
        .iter()
        .find_map(|(own, hint)| match overlap(path, own) {
            true if is_below(own, path) => Some("`dst` names a file: add the file name"),
            true => Some(*hint),
            false => None,
        })
}

/// Returns whether two paths cannot both be files.
fn overlap(one: &str, other: &str) -> bool {
    path_key(one) == path_key(other) || is_below(one, other) || is_below(other, one)
}

/// Decodes `files`, and leaves out the invalid entries.
/// Returns the files to write, and the paths of those to keep.
pub(crate) fn decode(value: &Value<'_>) -> (Vec<HostFile>, Vec<String>) {
    let (mut taken, mut kept) = (Taken::default(), Vec::new());
    let items = value.list();
    let files = items
        .iter()
        .filter_map(|item| entry(item, &mut taken, &mut kept));
    (files.collect(), kept)
}

/// The keys of the earlier paths of a list, and of the directories above them.
#[derive(Default)]
struct Taken {
    files: BTreeSet<String>,
    directories: BTreeSet<String>,
}

impl Taken {
    /// Adds a path, or returns why it conflicts with an earlier one.
    fn add(&mut self, path: &str) -> Result<(), &'static str> {
        let key = path_key(path);
        let above = Vec::from_iter(host_path::directories(&key).map(str::to_owned));
        if self.directories.contains(&key) || above.iter().any(|one| self.files.contains(one)) {
            return Err("and another `dst` would need the same path as a file and as a directory");
        }
        self.directories.extend(above);
        match self.files.insert(key) {
            true => Ok(()),
            false => Err("is listed twice"),
        }
    }
}

fn entry(value: &Value<'_>, taken: &mut Taken, kept: &mut Vec<String>) -> Option<HostFile> {
    let mut fields = value.fields(&schema::FILE)?;
    let dst = fields.require("dst", "set it to the absolute path of the file on the host");
    let dst = dst.and_then(|value| destination(&value, taken));
    let others = ["src", "data", "perm", "user", "group"];
    if others.into_iter().all(|key| fields.given(key).is_none()) {
        fields.finish();
        kept.extend(dst);
        return None;
    }
    let content = content(&mut fields);
    let is_for_windows = dst.as_deref().is_some_and(is_windows_path);
    let mut attribute = |key: &'static str| {
        let value = fields.take(key)?;
        if is_for_windows {
            let message = format!("`{key}` cannot be set for a file on Windows");
            let problem = value.wrong_key(Code::FileEntry, message);
            value.add(problem.hint("remove it; a hook can set permissions with `icacls`"));
        }
        Some(value)
    };
    let perm = attribute("perm").map(|value| permissions(&value));
    let user = attribute("user").and_then(|value| account(&value));
    let group = attribute("group").and_then(|value| account(&value));
    let source = fields.take("src").or(fields.take("data"));
    fields.finish();
    let (src, content) = content?;
    // Simulated hosts parse units and drop-ins, which may hold the password of a proxy.
    if dst.as_ref().is_some_and(|dst| dst.contains("/systemd/"))
        && let Some(source) = &source
        && placeholder::stands_in(source, &String::from_utf8_lossy(content.expose()))
        && placeholder::accept(source)
    {
        return None;
    }
    if content.is_executable && perm.is_none() && !is_for_windows {
        let message = "`src` is executable, but without `perm`, a new file gets the mode 0600";
        let problem = value.warning(Code::ExecutableSource, message);
        value.add(problem.hint("set `perm: \"0755\"`, or another mode"));
    }
    Some(HostFile {
        dst: dst?,
        src,
        content,
        perm: perm.flatten(),
        user,
        group,
    })
}

fn destination(value: &Value<'_>, taken: &mut Taken) -> Option<String> {
    let text = value.text()?;
    let refuse = |code, problem: &str, hint: &str| {
        let message = format!("{} {problem}", value.shown());
        value.add(value.wrong(code, message).hint(hint));
        None
    };
    if let Some(problem) = host_path::problem(&text) {
        let hint = r"write the full path with the file name, as in `/etc/motd` or `C:\site\ca.crt`";
        return refuse(Code::Destination, problem, hint);
    }
    if let Some(hint) = managed_path_hint(&text) {
        let problem = "conflicts with a path that launchpad manages";
        return refuse(Code::ManagedPath, problem, hint);
    }
    if let Err(problem) = taken.add(&text) {
        let hint = "remove one of the entries";
        return refuse(Code::RepeatedDestination, problem, hint);
    }
    Some(host_path::native(&text))
}

fn content(fields: &mut Fields<'_>) -> Option<(Option<PathBuf>, Arc<Content>)> {
    let src = fields.take_filled("src");
    let data = fields.take_filled("data");
    let hint = "set `src` to a local file, or `data` to the content";
    match (src, data) {
        (Some(src), None) if src.text()?.contains("://") => {
            let problem = src.wrong(Code::FileEntry, "`src` must be a local file, not a URL");
            src.add(problem.hint("download the file first"));
            None
        }
        (Some(src), None) => src.content().map(|(path, content)| (Some(path), content)),
        (None, Some(data)) => Some((
            None,
            Arc::new(Content::new(data.text()?.into_bytes(), false)),
        )),
        (Some(_), Some(_)) => {
            fields.error(Code::FileEntry, "the file has both `src` and `data`", hint);
            None
        }
        (None, None) => {
            let message = "the file has neither `src` nor `data`";
            fields.error(Code::FileEntry, message, hint);
            None
        }
    }
}

/// Decodes `perm`. YAML 1.1 tools rewrite an unquoted `0400` as `256`, which is octal, too.
fn permissions(value: &Value<'_>) -> Option<u32> {
    let mode = value.parsed("an octal mode such as \"0644\"", mode)?;
    let beyond_owner = (mode | mode >> 3) & !(mode >> 6) & 0o7;
    if beyond_owner != 0 && !value.is_quoted() {
        let message =
            format!("the mode {mode:04o} gives the group or others a right that the owner lacks");
        let decimal = value.text().filter(|text| !text.starts_with('0'));
        let hint = match decimal.and_then(|text| text.parse::<u32>().ok()) {
            Some(meant @ ..=0o7777) => format!(
                "write the mode in quotes: `\"{meant:04o}\"`, if a tool has made it decimal"
            ),
            _ => "correct the mode, or put it in quotes if it is intended".to_owned(),
        };
        value.add(value.wrong(Code::UnlikelyMode, message).hint(hint));
    }
    Some(mode)
}

/// Parses a mode. It is always octal, with or without quotes and a leading zero.
fn mode(text: &str) -> Option<u32> {
    let digits = text.strip_prefix("0o").unwrap_or(text);
    let is_octal = digits.len() >= 3 && digits.bytes().all(|byte| byte.is_ascii_digit());
    let mode = u32::from_str_radix(digits, 8).ok();
    mode.filter(|mode| is_octal && *mode <= 0o7777)
}

fn account(value: &Value<'_>) -> Option<String> {
    let text = value.text().filter(|text| !text.is_empty())?;
    let is_invalid = |c: char| c == ':' || c.is_whitespace() || c.is_control();
    if text.starts_with(['-', '+']) || text.contains(is_invalid) {
        let message = format!("{} is not a valid name of a user or group", value.shown());
        let problem = value.wrong(Code::UserName, message);
        value.add(problem.hint("use one name, or a numeric id"));
        return None;
    }
    // The host reports ids without leading zeros.
    Some(text.parse::<u32>().map_or(text, |id| id.to_string()))
}
