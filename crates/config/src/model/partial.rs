//! Best-effort decoding of the whole document. The result is validated and then becomes a `Config`.

use crate::decoding::decode::{Fields, Value};
use crate::diagnostics::code::Code;
use crate::model::backup::{self, Backup};
use crate::model::config::Cluster;
use crate::model::data::{self, Data};
use crate::model::host::{self, Host};
use crate::model::mcr::{self, Mcr};
use crate::model::mke::{self, Mke};
use crate::model::msr::{self, Msr};
use crate::model::update::{self, Update};
use crate::schema::{self, Stack};

const DEFAULT_NAME: &str = "launchpad-mke";

const NODE_ID_LENGTH: usize = 25;

/// The parts of a configuration that could be decoded.
pub(crate) struct PartialConfig {
    pub(crate) name: String,
    pub(crate) hosts: Vec<Host>,
    /// Whether every host was decoded successfully.
    pub(crate) has_all_hosts: bool,
    pub(crate) mcr: Option<Mcr>,
    pub(crate) mke: Option<Mke>,
    pub(crate) msr: Option<Msr>,
    /// Whether `spec.msr` is present, even if it could not be decoded.
    pub(crate) has_msr: bool,
    pub(crate) cluster: Cluster,
    pub(crate) update: Update,
    pub(crate) data: Data,
    pub(crate) backup: Backup,
}

/// Decodes the whole document.
pub(crate) fn decode(root: &Value<'_>) -> Option<PartialConfig> {
    let mut fields = root.fields(&schema::DOCUMENT)?;
    // These keys were already read, before variable substitution.
    let _ = (fields.given("apiVersion"), fields.given("kind"));
    let name = fields.given("metadata").and_then(|value| metadata(&value));
    let hint = if fields.stack().has(Stack::Mke) {
        "describe the cluster with `spec.hosts`, `spec.mcr` and `spec.mke`"
    } else {
        "list the hosts in `spec.hosts`"
    };
    let spec = fields.require("spec", hint);
    let config = spec.and_then(|value| self::spec(&value));
    fields.finish();
    let name = name.unwrap_or_else(|| DEFAULT_NAME.to_owned());
    config.map(|config| PartialConfig { name, ..config })
}

fn metadata(value: &Value<'_>) -> Option<String> {
    if value.is_null() {
        let problem = value.wrong(Code::EmptyKey, "`metadata` is empty");
        value.add(problem.hint("remove it, or set `metadata.name`"));
        return None;
    }
    let mut fields = value.fields(&schema::METADATA)?;
    let name = fields.given("name");
    fields.finish();
    let name = name?;
    if name.is_null() {
        let message = format!("`metadata.name` is empty, so the cluster is named `{DEFAULT_NAME}`");
        name.add(
            name.warning(Code::EmptyKey, message)
                .hint("set a name, or remove the key"),
        );
        return None;
    }
    let text = name.text()?;
    if let Some(why) = unsafe_name(&text) {
        let message = format!("{} is not a valid cluster name: {why}", name.shown());
        let problem = name.wrong(Code::ClusterName, message);
        name.add(problem.hint("use letters, digits, `-`, `_` and `.`"));
        return None;
    }
    Some(text)
}

/// Returns the reason why a cluster name is not usable as a directory name, if any.
fn unsafe_name(name: &str) -> Option<&'static str> {
    let is_bad = |c: char| c.is_control() || "/\\:*?\"<>|".contains(c);
    match name {
        "" => Some("it is empty"),
        "." | ".." => Some("it is a reserved directory name"),
        _ if name.contains(['/', '\\']) => Some("it is a path"),
        _ if name.contains(is_bad) => Some("it contains characters that are invalid in file names"),
        _ if name.len() > 128 => Some("it is longer than 128 bytes"),
        _ if name.trim() != name || name.ends_with('.') => {
            Some("it begins or ends with a space, or ends with a dot")
        }
        _ => None,
    }
}

fn spec(value: &Value<'_>) -> Option<PartialConfig> {
    let mut fields = value.fields(&schema::SPEC)?;
    if let Some(defaults) = fields.take("hostDefaults") {
        host_defaults(&defaults);
    }
    let (hosts, has_all_hosts) = hosts(&mut fields);
    let mcr = block(
        &mut fields,
        "mcr",
        "set `spec.mcr.channel`, as in `stable-25.0`",
        mcr::decode,
    );
    let mke = block(
        &mut fields,
        "mke",
        "set `spec.mke.version`, as in `3.8.10`; for a swarm without MKE, set `kind: swarm`",
        mke::decode,
    );
    let msr = fields.take("msr");
    let has_msr = msr.is_some();
    let msr = msr.and_then(|value| msr::decode(&value));
    let cluster = fields.take("cluster").and_then(|value| cluster(&value));
    let update = fields.take("update");
    let update = update.and_then(|value| update::decode(&value));
    let data = fields.take("data").and_then(|value| data::decode(&value));
    let backup = fields.take("backup");
    let backup = backup.and_then(|value| backup::decode(&value));
    fields.finish();
    Some(PartialConfig {
        name: String::new(),
        hosts,
        has_all_hosts,
        mcr,
        mke,
        msr,
        has_msr,
        cluster: cluster.unwrap_or_default(),
        update: update.unwrap_or_default(),
        data: data.unwrap_or_default(),
        backup: backup.unwrap_or_default(),
    })
}

/// Validates `spec.hostDefaults` on its own. If only the merged hosts were validated, a problem in
/// the defaults would be attributed to the first host, or missed entirely.
fn host_defaults(value: &Value<'_>) {
    let Some(mut fields) = value.fields(&schema::HOST_DEFAULTS) else {
        return;
    };
    for key in ["all", "manager", "worker", "msr"] {
        if let Some(settings) = fields.take(key) {
            host::decode(&settings.shared(), 0);
        }
    }
    fields.finish();
}

fn block<T>(
    fields: &mut Fields<'_>,
    key: &'static str,
    hint: &str,
    decode: fn(&Value<'_>) -> Option<T>,
) -> Option<T> {
    let value = fields.require_for_mke(key, hint);
    value.and_then(|value| decode(&value))
}

fn hosts(fields: &mut Fields<'_>) -> (Vec<Host>, bool) {
    let Some(list) = fields.require("hosts", "add at least one host with the role `manager`")
    else {
        return (Vec::new(), false);
    };
    if list.is_scalar() {
        list.list();
        return (Vec::new(), false);
    }
    let items = list.list();
    let decoded = items.iter().enumerate();
    let found: Vec<Host> = decoded
        .filter_map(|(index, value)| host::decode(value, index))
        .collect();
    let has_all = found.len() == items.len();
    (found, has_all)
}

fn cluster(value: &Value<'_>) -> Option<Cluster> {
    let mut fields = value.fields(&schema::CLUSTER)?;
    let prune = fields.switch("prune");
    let protect = fields.switch("protect");
    let remove = fields.take("remove").map(|value| value.list());
    let remove = remove.iter().flatten().filter_map(node_id).collect();
    fields.finish();
    Some(Cluster {
        prune,
        protect,
        remove,
    })
}

/// Accepts only a full id. A name or a prefix could match another node later.
fn node_id(value: &Value<'_>) -> Option<String> {
    value.parsed(
        "the full id of a node, as `docker node ls` shows it",
        |text| {
            let is_id = text.len() == NODE_ID_LENGTH
                && text
                    .bytes()
                    .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
            is_id.then(|| text.to_owned())
        },
    )
}
