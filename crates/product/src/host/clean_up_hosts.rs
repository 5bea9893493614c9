//! Removes launchpad's remaining changes from a host: environment variables, proxy settings,
//! licenses, the package repository, and the ownership record.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use configurer::Owned;
use configurer::action::Action;
use configurer::environment::Edit;
use configurer::removal::OwnedFiles;
use phase::{Context, Disruption, Failure, Phase, Plan, Step, StepKind};
use serde::Serialize;
use serde_json::Value;

use crate::facts::{Facts, text_hash};
use crate::host::actions::execute;
use crate::run::{Aspect, ClusterDomain, Hosts};

pub struct CleanUpHosts;

#[derive(Debug, Serialize)]
pub struct CleanUp {
    /// The variables to remove from /etc/environment.
    pub unset: Vec<String>,
    /// The files to remove.
    pub files: Vec<String>,
    #[serde(skip)]
    environment: Option<Edit>,
    /// The location of the variables, for display.
    #[serde(skip)]
    place: &'static str,
    /// The ownership record after the step.
    #[serde(skip)]
    owned: Owned,
    /// The repository and proxy files among `files`.
    #[serde(skip)]
    own_files: OwnedFiles,
    /// Whether the ownership record is kept because it cannot be read.
    #[serde(skip)]
    keeps_record: bool,
}

impl fmt::Display for CleanUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.files.is_empty() {
            parts.push(format!("remove {}", self.files.join(", ")));
        }
        if !self.unset.is_empty() {
            parts.push(format!(
                "remove {} from {}",
                self.unset.join(", "),
                self.place
            ));
        }
        if parts.is_empty() {
            parts.push("remove the record of what is ours".to_owned());
        }
        f.write_str(&parts.join(", "))
    }
}

fn decide(facts: &Facts) -> CleanUp {
    let mut owned = facts.files.owned.clone();
    let texts = &facts.files.texts;
    let (edit, own_files) = match facts.platform() {
        Ok(platform) => {
            let (text, wanted) = (texts.environment.as_deref(), BTreeMap::new());
            let edit = platform.plan_environment(text, &wanted, &mut owned.environment);
            let repository = texts.repository.as_deref();
            let files = platform.own_files(repository, texts.proxy_drop_in.as_deref(), &owned);
            (edit, files)
        }
        // Unsupported hosts are rejected before any change.
        Err(_) => (None, OwnedFiles::default()),
    };
    let mut files = own_files.repository.clone();
    files.extend(own_files.proxies.clone());
    files.extend(owned.own_secret_files(&facts.files.secret_hashes));
    files.extend(facts.files.leftovers.iter().cloned());
    files.extend(facts.files.downloads.iter().cloned());
    // Stop tracking any files that remain in the data directory, leaving them for a later apply.
    owned.files.clear();
    owned.mke_install_flags = None;
    owned.engine_with_removed_proxies = None;
    CleanUp {
        unset: edit.iter().flat_map(|edit| edit.unset.clone()).collect(),
        files,
        environment: edit,
        place: facts.paths().environment,
        owned,
        own_files,
        keeps_record: facts.files.unreadable_record.is_some(),
    }
}

#[async_trait]
impl Phase<ClusterDomain> for CleanUpHosts {
    type Change = CleanUp;

    fn id(&self) -> &'static str {
        "clean-up"
    }

    fn title(&self) -> &'static str {
        "Clean up"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<CleanUp> {
        Plan::for_each(
            hosts,
            "launchpad has left nothing on the hosts",
            |id, host| {
                let change = decide(&host.facts);
                let is_clean = change.unset.is_empty()
                    && change.files.is_empty()
                    && change.owned == host.facts.files.owned;
                let why = "the cluster is reset";
                (!is_clean)
                    .then(|| Step::new(id, change, why, Disruption::Live).of_kind(StepKind::Remove))
            },
        )
    }

    /// Returns no values, because the list of files to remove legitimately shrinks when the engine
    /// is uninstalled.
    fn values(&self, _: &Step<&CleanUp>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, step: &Step<&CleanUp>, hosts: &mut Hosts) {
        let facts = &mut hosts[step.host].facts;
        let own_files = &step.change.own_files;
        if let Some(edit) = &step.change.environment {
            facts.files.hashes.environment = Some(text_hash(&edit.text));
            facts.files.texts.environment = Some(edit.text.clone());
        }
        if own_files.proxies.is_some() {
            facts.files.hashes.proxy_drop_in = None;
            facts.files.texts.proxy_drop_in = None;
        }
        if !own_files.repository.is_empty() {
            facts.files.hashes.repository = None;
            facts.files.texts.repository = None;
        }
        let is_kept = |path: &String, _: &mut String| !step.change.files.contains(path);
        facts.files.secret_hashes.retain(is_kept);
        facts.files.leftovers.clear();
        facts.files.downloads.clear();
        facts.files.owned = step.change.owned.clone();
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&CleanUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let change = step.change;
        let platform = hosts[step.host].facts.platform()?;
        let environment = change.environment.as_ref();
        let environment = environment.map(|edit| platform.write_environment(edit));
        let mut actions: Vec<Action> = environment.into_iter().collect();
        // An unreadable record is kept, and `reset` reports it at the end.
        let record = (!change.keeps_record).then_some(&change.owned);
        actions.extend(platform.clean_up(&change.files, record));
        execute(cx, step.host, &actions).await
    }
}
