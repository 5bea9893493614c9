//! Writes the `files` of a host, and removes the created files that it no longer lists.

use async_trait::async_trait;
use config::HostFile;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Step};
use rig::CommandError;
use rig::files::FileSpec;
use serde_json::{Value, json};

use crate::discovery;
use crate::facts::{Facts, checksum};
use crate::host::actions::execute;
use crate::host::files::{FileChanges, planned, write, written};
use crate::run::failure::explain_or;
use crate::run::{Aspect, ClusterDomain, Hosts};

pub(crate) struct WriteFiles;

#[async_trait]
impl Phase<ClusterDomain> for WriteFiles {
    type Change = FileChanges;

    fn id(&self) -> &'static str {
        "write-files"
    }

    fn title(&self) -> &'static str {
        "Write files"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<FileChanges> {
        Plan::for_each(hosts, "every host has its files", |id, host| {
            let change = planned(&hosts.run, id, &host.facts)?;
            let (kind, why) = (change.kind(), "`files` of the host differs");
            let step = Step::new(id, change, why, Disruption::Live).of_kind(kind);
            Some(match host.facts.probed.service_edits.is_empty() {
                true => step,
                false => step.doing([Effect::WritesEngineService]),
            })
        })
    }

    fn values(&self, step: &Step<&FileChanges>, hosts: &Hosts) -> Value {
        let writes = step.change.writes(&hosts.run.host_config(step.host).files);
        let value = |file: &HostFile| json!([checksum(file), file.perm, file.user, file.group]);
        let values = Vec::from_iter(writes.map(|(_, file)| value(file)));
        json!([step.change, values])
    }

    fn predict(&self, step: &Step<&FileChanges>, hosts: &mut Hosts) {
        let wanted = hosts.run.host_config(step.host).files.clone();
        step.change.predict(&wanted, &mut hosts[step.host].facts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&FileChanges>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (id, change, facts) = (step.host, step.change, &hosts[step.host].facts);
        let platform = facts.platform()?;
        // A hook may have created a file since the discovery. It is not launchpad's to remove.
        let facts = match change.creates() {
            true => &discovery::gather(&cx.run, id).await?,
            false => facts,
        };
        let writes = change.writes(&cx.run.host_config(id).files);
        let writes =
            Vec::from_iter(writes.filter_map(|(_, file)| Some((write(file, facts)?, file))));
        change.run_removals(cx, id, facts).await?;
        // A record never forgets a file that exists, and never lacks one that is being written.
        let mut done = change.owned(facts);
        let mut begun = done.clone();
        for (write, file) in &writes {
            write.record_unfinished(file, &mut begun);
        }
        if begun != done {
            execute(cx, id, &[platform.record(&begun)]).await?;
        }
        for (write, file) in writes {
            let Err(error) = send(cx, id, file, facts).await? else {
                write.record(file, &mut done);
                continue;
            };
            if error
                .exited()
                .is_some_and(|(_, status, _)| status.code() == Some(1))
            {
                // The script has removed its copy. A file that an administrator creates later must
                // not count as launchpad's.
                done.created_directories = begun.created_directories;
                // The first error is the one to report, and a stale entry only matters in that case.
                let _ = execute(cx, id, &[platform.record(&done)]).await;
            }
            let hint = "check that the host has the `user` and `group` of this entry of `files`, \
                        and that its directory is writable";
            let what = format!("cannot write `{}`", file.dst);
            return Err(explain_or(&what, &error, hint));
        }
        execute(cx, id, &[platform.record(&done)]).await
    }
}

async fn send(
    cx: &Context<ClusterDomain>,
    id: HostId,
    file: &HostFile,
    facts: &Facts,
) -> Result<Result<(), CommandError>, Failure> {
    let attributes = written(file, facts).attributes;
    let (mode, owner) = attributes.map_or_else(Default::default, |all| {
        let owner = format!("{}:{}", all.user.id, all.group.id);
        (format!("{:04o}", all.mode), owner)
    });
    let spec = FileSpec {
        path: &file.dst,
        mode: &mode,
        owner: &owner,
    };
    let files = cx.run.host(id)?.files();
    let content = file.content.expose();
    Ok(files.write_bytes(&spec, content, checksum(file)).await)
}
