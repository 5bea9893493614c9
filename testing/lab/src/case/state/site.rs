//! A site with state, and the judge of what maintenance has done to it. The judge looks only at the hosts.
//!
//! One host has an unpinned database on a local volume, the bind source of another service, and a container without a
//! restart policy. A web service has two replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::swarm::serving::web;
use crate::command::Cmd;
use crate::lab::database::{Database, Writer};
use crate::lab::{Config, Host};

const STACK: &str = include_str!("../../../files/site/stack.yaml");

pub(super) const DATABASE: &str = "site_db";

/// Deploys as a CI job does. The arguments are the registry token and a second stack file.
/// The registry ignores credentials, but the swarm stores them.
const DEPLOY: &str = r#"set -e
export DOCKER_CONFIG=/run/ci
mkdir -p $DOCKER_CONFIG
printf '{"auths": {"https://index.docker.io/v1/": {"auth": "%s"}}}' "$(printf "ci:$1" | base64)" \
    >$DOCKER_CONFIG/config.json
printf %s "$2" >$DOCKER_CONFIG/changes.yaml
docker stack deploy --with-registry-auth -c - -c $DOCKER_CONFIG/changes.yaml site"#;

/// The directory of the database's volume on a host.
pub(super) const DATA: &str = "/var/lib/docker/volumes/site_data/_data";

const CONTAINER: &str = r#"docker run --detach --name tool busybox:1 \
    sh -c 'trap "exit 0" TERM; sleep 99999 & wait'"#;

/// Succeeds if the services of the stack have their replica.
const STACK_RUNS: &str = "sleep 0.5; [ $(docker service ls | grep -c ' site_.* 1/1 ') = 2 ]";

/// Prints the availability of all nodes, and the keys of their labels. Homes are left out, because they outlive a run.
const NODES: &str = r"docker node inspect $(docker node ls -q) --format \
    '{{.Description.Hostname}} {{.Spec.Availability}}{{range $key, $_ := .Spec.Labels}} {{$key}}{{end}}' |
    sed -E 's/ (launchpad\.home\.[^ ]+|com\.mirantis\.launchpad\.homes)//g' | sort";

/// Prints the nodes that are labelled as the database's home.
const HOMES: &str = "docker node ls --filter node.label=launchpad.home.site_db=true \
    --format '{{.Hostname}}' | xargs";

/// Prints the id of the database's current task.
const TASK: &str = "docker service ps site_db --quiet --no-trunc --filter desired-state=running";

/// Succeeds if the container start test has left its image or its container.
pub(super) const LEFTOVERS: &str =
    "{ docker images; docker ps --all; } | grep launchpad-start-test";

pub(crate) struct Site {
    database: Database,
    /// The host with the data.
    pub(super) home: Host,
    pub(super) manager: Host,
    pub(crate) writer: Writer,
    /// What the next deployment adds to the database's entry in the stack file.
    pub(super) changes: Value,
    /// Whether launchpad may have replaced a task in place, which increments `ForceUpdate`.
    pub(super) may_be_forced: bool,
    token: u32,
    specs: BTreeMap<String, Value>,
    nodes: String,
}

impl Site {
    /// Deploys the site with its data on `home`. If the test case has its own service `web`, that one stays.
    pub(crate) async fn deploy(test: &TestContext, database: Database, home: &str) -> Result<Self> {
        Self::deploy_with(test, database, home, json!({})).await
    }

    /// Like [`Self::deploy`], with `changes` to the database's entry in the stack file.
    pub(super) async fn deploy_with(
        test: &TestContext,
        database: Database,
        home: &str,
        changes: Value,
    ) -> Result<Self> {
        database.publish(&test.lab).await?;
        let mut site = Self {
            database,
            home: test.lab.host(home)?.clone(),
            manager: test.lab.host("m1")?.clone(),
            writer: Writer::new(database, &test.lab.hosts),
            changes,
            may_be_forced: false,
            token: 0,
            specs: BTreeMap::new(),
            nodes: String::new(),
        };
        site.home.sh("mkdir /srv/reports").await?;
        site.home.sh(CONTAINER).await?;
        // The judge reads the nodes of all past tasks.
        let keep_tasks = "docker swarm update --task-history-limit 50";
        site.manager.sh(keep_tasks).await?;

        site.set_other_nodes(test, "pause").await?;
        site.deploy_stack().await?;
        wait_for(&site.manager, STACK_RUNS).await?;
        site.set_other_nodes(test, "active").await?;
        let create = format!(
            "docker service inspect web || docker service create --quiet --replicas 2 {}",
            web("true")
        );
        site.manager.sh(&create).await?;
        site.writer.wait_ready().await?;

        site.accept_specs().await?;
        site.nodes = site.manager.sh(NODES).await?.stdout;
        Ok(site)
    }

    /// Runs `docker stack deploy`, which writes the original specs.
    pub(super) async fn deploy_stack(&self) -> Result<()> {
        self.deployment().run().await.map(drop)
    }

    fn deployment(&self) -> Cmd {
        let image = format!("DATABASE={}", self.database.image());
        let token = self.token.to_string();
        let changes = json!({ "version": "3.8", "services": { "db": self.changes } }).to_string();
        let deploy = ["env", &image, "sh", "-c", DEPLOY, "sh", &token, &changes];
        self.manager.exec(deploy).input(STACK)
    }

    /// Deploys a new release of the database, and returns the name of its node.
    pub(super) async fn deploy_release(&mut self, release: u32) -> Result<String> {
        self.changes["environment"]["RELEASE"] = json!(release.to_string());
        let old = self.manager.sh(TASK).await?;
        self.deploy_stack().await?;
        self.wait_for_other_task(old.text()).await
    }

    /// Waits until the database runs with another task than `old`, and returns the name of its node.
    pub(super) async fn wait_for_other_task(&self, old: &str) -> Result<String> {
        let running = format!(
            "docker service ps {DATABASE} --no-trunc --filter desired-state=running \
             --format '{{{{.Node}}}} {{{{.ID}}}} {{{{.CurrentState}}}}' | grep -v {old} | grep ' Running '"
        );
        wait_for(&self.manager, &format!("sleep 0.3; {running}")).await?;
        let node = format!("{running} | cut -d ' ' -f 1");
        Ok(self.manager.sh(&node).await?.text().to_owned())
    }

    /// Returns the id of the database's current task.
    pub(super) async fn task(&self) -> Result<String> {
        Ok(self.manager.sh(TASK).await?.text().to_owned())
    }

    /// Deploys the stack while the database's node is drained, and waits until a blocker has stopped its task.
    ///
    /// The future does not borrow the site, so that the client can write meanwhile.
    pub(crate) fn deploy_into_blocker(&self) -> impl Future<Output = Result<()>> + use<> {
        let (deployment, manager) = (self.deployment(), self.manager.clone());
        let failed = format!(
            "sleep 0.3; docker service ps --no-trunc {DATABASE} | grep /run/launchpad/data-is-on-{}",
            self.home.name
        );
        async move {
            deployment.run().await?;
            let failed = wait_for(&manager, &failed).await;
            failed.context("no task of the database has failed on a blocker")
        }
    }

    /// Deploys the same stack with a new registry token, which must not replace the database's task.
    pub(crate) async fn check_new_token(&mut self, test: &mut TestContext) -> Result<()> {
        let before = self.task().await?;
        self.token += 1;
        self.deploy_stack().await?;
        // The swarm does not report that it has kept a task. It replaces one within a second.
        tokio::time::sleep(Duration::from_secs(3)).await;
        let after = self.task().await?;
        test.check_equal("the database's task after a new token", after, before);
        Ok(())
    }

    /// Makes the present specs those that the judge expects.
    pub(super) async fn accept_specs(&mut self) -> Result<()> {
        self.specs = self.read_specs().await?;
        Ok(())
    }

    /// Sets the availability of all nodes but the one with the data.
    pub(super) async fn set_other_nodes(&self, test: &TestContext, value: &str) -> Result<()> {
        let flag = format!("--availability {value}");
        for host in &test.lab.hosts {
            if host.name != self.home.name {
                self.manager.update_node(host.name, &flag).await?;
            }
        }
        Ok(())
    }

    /// Runs a command that must succeed, while the client writes rows.
    pub(super) async fn run(
        &mut self,
        test: &TestContext,
        config: &Config,
        words: &[&str],
    ) -> Result<()> {
        let run = test.expect(config, words, 0);
        self.writer.during(run).await.map(drop)
    }

    /// Checks that the site has got everything back, and that the database has stopped `stops` times in all.
    pub(crate) async fn check(&mut self, test: &mut TestContext, stops: usize) -> Result<()> {
        test.moment("before-judging").await?;
        self.check_blocked(test, stops).await?;
        self.check_never_left(test, DATABASE).await?;
        self.check_never_left(test, "site_reports").await
    }

    /// Like [`Self::check`], but allows that other nodes were given tasks that could not start.
    pub(crate) async fn check_blocked(
        &mut self,
        test: &mut TestContext,
        stops: usize,
    ) -> Result<()> {
        self.check_returned(test, stops).await?;
        self.check_volume(test).await
    }

    /// Like [`Self::check`], but allows that tasks have run on other nodes meanwhile.
    pub(super) async fn check_returned(
        &mut self,
        test: &mut TestContext,
        stops: usize,
    ) -> Result<()> {
        self.check_replicas(test).await?;
        self.check_database(test, stops).await?;

        let state = "docker inspect --format '{{.State.Status}}' tool";
        let state = self.home.sh(state).await?;
        test.check_equal("the container `tool`", state.text(), "running");
        self.check_specs(test).await?;
        self.check_task_spec(test).await?;
        self.check_nodes(test).await?;
        self.check_home(test, &self.home.name.to_string()).await?;
        let littered = hosts_where(test, LEFTOVERS).await?;
        test.check_equal("the hosts with leftovers of the start test", &*littered, "");
        Ok(())
    }

    /// Checks the site on new hosts, which have the old names. No row was written after the dump.
    pub(super) async fn check_restored(&mut self, test: &mut TestContext) -> Result<()> {
        self.check_volume(test).await?;
        self.check_replicas(test).await?;
        self.check_rows(test).await?;
        self.check_specs(test).await
    }

    /// Checks that no other host has the database's volume. A blocker has the same name.
    pub(super) async fn check_volume(&self, test: &mut TestContext) -> Result<()> {
        let volumes = hosts_where(test, &format!("test -d {DATA}")).await?;
        test.check_equal(
            "the hosts with the volume",
            volumes,
            self.home.name.to_string(),
        );
        Ok(())
    }

    /// Checks that all past tasks of `service` were given to the node with the data.
    pub(super) async fn check_never_left(
        &self,
        test: &mut TestContext,
        service: &str,
    ) -> Result<()> {
        let list =
            format!("docker service ps {service} --format '{{{{.Node}}}}' | sort -u | xargs");
        let nodes = self.manager.sh(&list).await?;
        let what = format!("the nodes that were given a task of `{service}`");
        test.check_equal(&what, nodes.text(), &self.home.name.to_string());
        Ok(())
    }

    /// Checks which node has the label of the database's home.
    pub(super) async fn check_home(&self, test: &mut TestContext, wanted: &str) -> Result<()> {
        let homes = self.manager.sh(HOMES).await?;
        test.check_equal("the home of the database", homes.text(), wanted);
        Ok(())
    }

    /// Checks that the nodes have their original availability and labels.
    pub(super) async fn check_nodes(&self, test: &mut TestContext) -> Result<()> {
        let nodes = self.manager.sh(NODES).await?.stdout;
        test.check_equal("the nodes and their labels", &nodes, &self.nodes);
        Ok(())
    }

    /// A task that still has the pin in its own spec is replaced by the next deployment with a new token.
    async fn check_task_spec(&self, test: &mut TestContext) -> Result<()> {
        let task = api(
            &self.manager,
            &format!("GET /tasks/{}", self.task().await?),
            "",
        )
        .await?;
        test.check_equal(
            "the constraints of the database's task",
            &task["Spec"]["Placement"]["Constraints"],
            &self.specs[DATABASE]["TaskTemplate"]["Placement"]["Constraints"],
        );
        Ok(())
    }

    async fn check_replicas(&self, test: &mut TestContext) -> Result<()> {
        let list =
            "docker service ls --format '{{.Name}} {{.Replicas}}' | grep -E '^(site_|web)' | xargs";
        let replicas = self.manager.sh(list).await?;
        let complete = "site_db 1/1 site_reports 1/1 web 2/2";
        test.check_equal("the replicas", replicas.text(), complete);
        Ok(())
    }

    async fn check_specs(&self, test: &mut TestContext) -> Result<()> {
        for (name, mut spec) in self.read_specs().await? {
            let original = self.specs.get(&name).unwrap_or(&Value::Null);
            if self.may_be_forced {
                spec["TaskTemplate"]["ForceUpdate"] =
                    original["TaskTemplate"]["ForceUpdate"].clone();
            }
            test.check(spec == *original, || {
                format!("the spec of `{name}` has changed:\nfrom {original}\nto   {spec}")
            });
        }
        Ok(())
    }

    pub(super) async fn check_rows(&mut self, test: &mut TestContext) -> Result<()> {
        self.writer.wait_ready().await?;
        let lost = self.writer.count_lost(&test.lab.hosts, DATABASE).await?;
        let rows = self.writer.acknowledged();
        test.say(format!(
            "{rows} rows were acknowledged, and {lost} are lost"
        ));
        test.check(lost == 0, || {
            format!("{lost} of {rows} acknowledged rows are lost")
        });

        Ok(())
    }

    async fn check_database(&mut self, test: &mut TestContext, stops: usize) -> Result<()> {
        self.check_rows(test).await?;

        // A pin that replaces the task would add a stop.
        let history = self.home.sh(&format!("xargs <{DATA}/history")).await?;
        let clean = "started stopping stopped ".repeat(stops) + "started";
        test.check_equal("the history of the database", history.text(), &clean);
        let crashes = format!("grep -E 'was interrupted|not properly shut down' {DATA}/log || :");
        let crashes = self.home.sh(&crashes).await?;
        test.check_equal("the crashes in the database's log", crashes.text(), "");
        Ok(())
    }

    async fn read_specs(&self) -> Result<BTreeMap<String, Value>> {
        let mut specs = BTreeMap::new();
        for name in [DATABASE, "site_reports", "web"] {
            let service = api(&self.manager, &format!("GET /services/{name}"), "").await?;
            // Engine 20.10 lacks this field, and newer ones show it for the same stored spec.
            let spec = service["Spec"].to_string();
            let spec = spec.replace(r#""NoNewPrivileges":false,"#, "");
            specs.insert(name.to_owned(), serde_json::from_str(&spec)?);
        }
        Ok(specs)
    }
}

/// Sends a request to an engine's API. Unlike `docker service inspect`, that shows specs without defaults.
pub(super) async fn api(host: &Host, request: &str, body: &str) -> Result<Value> {
    // Minimal Debian hosts have no curl, but Perl is essential there.
    let script =
        "$s = IO::Socket::UNIX->new('/run/docker.sock') or die $!; print $s $_; print <$s>";
    let message = format!(
        "{request} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let perl = host.exec(["perl", "-MIO::Socket::UNIX", "-0777", "-ne", script]);
    let response = perl.input(message).run().await?.stdout;
    let (head, body) = response.split_once("\r\n\r\n").context("no response")?;
    ensure!(head.contains(" 20"), "`{request}` has failed: {response}");
    Ok(serde_json::from_str(body)?)
}

/// Returns the names of the hosts on which `condition` succeeds.
pub(super) async fn hosts_where(test: &TestContext, condition: &str) -> Result<String> {
    let script = format!("if {{ {condition}; }} >/dev/null 2>&1; then echo yes; fi");
    let mut names = Vec::new();
    for host in &test.lab.hosts {
        if host.sh(&script).await?.text() == "yes" {
            names.push(host.name.to_string());
        }
    }
    Ok(names.join(" "))
}
