//! A site with state, and the judge of what maintenance has done to it. The judge looks only at the hosts.
//!
//! One host has an unpinned database on a local volume, the bind source of another service, and a container without a
//! restart policy. A web service has two replicas.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::swarm::serving::web;
use crate::lab::database::{Database, Writer};
use crate::lab::{Config, Host};

const STACK: &str = include_str!("../../../files/site/stack.yaml");

const DATABASE: &str = "site_db";

/// The directory of the database's volume on a host.
pub(super) const DATA: &str = "/var/lib/docker/volumes/site_data/_data";

const CONTAINER: &str = r#"docker run --detach --name tool busybox:1 \
    sh -c 'trap "exit 0" TERM; sleep 99999 & wait'"#;

/// Succeeds if the services of the stack have their replica.
const STACK_RUNS: &str = "sleep 0.5; [ $(docker service ls | grep -c ' site_.* 1/1 ') = 2 ]";

/// Prints the keys of the labels of all nodes, and their availability.
const NODES: &str = "docker node inspect $(docker node ls -q) --format \
    '{{.Description.Hostname}} {{.Spec.Availability}}{{range $key, $_ := .Spec.Labels}} {{$key}}{{end}}' | sort";

/// Succeeds if the container start test has left its image or its container.
pub(super) const LEFTOVERS: &str =
    "{ docker images; docker ps --all; } | grep launchpad-start-test";

pub(crate) struct Site {
    database: Database,
    /// The host with the data.
    pub(super) home: Host,
    pub(super) manager: Host,
    pub(crate) writer: Writer,
    specs: BTreeMap<String, Value>,
    nodes: String,
}

impl Site {
    /// Deploys the site with its data on `home`. If the test case has its own service `web`, that one stays.
    pub(crate) async fn deploy(test: &TestContext, database: Database, home: &str) -> Result<Self> {
        database.publish(&test.lab).await?;
        let mut site = Self {
            database,
            home: test.lab.host(home)?.clone(),
            manager: test.lab.host("m1")?.clone(),
            writer: Writer::new(database, &test.lab.hosts),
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

        site.specs = site.read_specs().await?;
        site.nodes = site.manager.sh(NODES).await?.stdout;
        Ok(site)
    }

    /// Runs `docker stack deploy`, which writes the original specs.
    pub(super) async fn deploy_stack(&self) -> Result<()> {
        let image = format!("DATABASE={}", self.database.image());
        let deploy = [
            "env", &image, "docker", "stack", "deploy", "-c", "-", "site",
        ];
        self.manager.exec(deploy).input(STACK).run().await.map(drop)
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
        self.check_returned(test, stops).await?;

        let home = self.home.name.to_string();
        let volumes = hosts_where(test, &format!("test -d {DATA}")).await?;
        test.check_equal("the hosts with the volume", &volumes, &home);
        for service in [DATABASE, "site_reports"] {
            let list =
                format!("docker service ps {service} --format '{{{{.Node}}}}' | sort -u | xargs");
            let nodes = self.manager.sh(&list).await?;
            let what = format!("the nodes that were given a task of `{service}`");
            test.check_equal(&what, nodes.text(), &home);
        }
        Ok(())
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
        let nodes = self.manager.sh(NODES).await?.stdout;
        test.check_equal("the nodes and their labels", &nodes, &self.nodes);
        let littered = hosts_where(test, LEFTOVERS).await?;
        test.check_equal("the hosts with leftovers of the start test", &*littered, "");
        Ok(())
    }

    /// Checks the site on new hosts, which have the old names. No row was written after the dump.
    pub(super) async fn check_restored(&mut self, test: &mut TestContext) -> Result<()> {
        let volumes = hosts_where(test, &format!("test -d {DATA}")).await?;
        let home = self.home.name.to_string();
        test.check_equal("the hosts with the volume", &volumes, &home);
        self.check_replicas(test).await?;
        self.check_rows(test).await?;
        self.check_specs(test).await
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
        for (name, spec) in self.read_specs().await? {
            let original = self.specs.get(&name).unwrap_or(&Value::Null);
            test.check(spec == *original, || {
                format!("the spec of `{name}` has changed:\nfrom {original}\nto   {spec}")
            });
        }
        Ok(())
    }

    async fn check_rows(&mut self, test: &mut TestContext) -> Result<()> {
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
