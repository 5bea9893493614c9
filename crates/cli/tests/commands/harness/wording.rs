//! Searches the output of every run with `kind: swarm` for the names of products that the cluster lacks.
//!
//! Ids, keys and variables are in lower case or part of a longer word, so they do not match.

use std::collections::BTreeSet;
use std::io::Read as _;

use fleet::Fleet;
use regex::Regex;

use super::ran::Ran;

/// The commands that describe launchpad, and not a cluster.
const GENERAL: [&str; 5] = ["help", "--help", "explain", "completion", "init"];

/// The names that the output of one command must not contain.
pub(crate) struct Forbidden(Vec<&'static str>);

impl Forbidden {
    /// Call this before the run. A product may be named if the hosts have it, or if the command asks for it.
    pub(crate) fn of(fleet: &Fleet, config: &str, words: &[&str]) -> Self {
        let has = |pattern| Regex::new(pattern).unwrap().is_match(config);
        let is_swarm = config.contains("swarm") && has(r#"\bkind"?: *"?swarm\b"#);
        if !is_swarm || words.iter().any(|word| GENERAL.contains(word)) {
            return Self(Vec::new());
        }
        let (has_mke, has_mcr) = fleet.world(|world| {
            let engines = world.hosts.iter().map(|host| &host.engine);
            let mut names = engines.flat_map(|engine| {
                let containers = engine.containers.values().map(|one| &one.name);
                containers.chain(engine.volumes.keys())
            });
            let mut packages = world.hosts.iter().map(|host| &host.packages);
            (
                names.any(|name| name.starts_with("ucp-") || name.starts_with("dtr-")),
                packages.any(|packages| packages.get("docker-ee").is_some()),
            )
        });
        let mut names = Vec::new();
        if !has_mke {
            names.extend(["MKE", "MSR", "Kubernetes"]);
        }
        if !has_mcr && !has(r#"\bchannel"?:"#) {
            names.push("MCR");
        }
        names.retain(|name| !words.contains(&name.to_lowercase().as_str()));
        Self(names)
    }

    /// Fails with the passages of `text` that have a forbidden name.
    pub(crate) fn check(&self, text: &str) -> Result<(), String> {
        // An invalid configuration may have the keys of any product.
        if self.0.is_empty() || text.contains("error[LP-C") {
            return Ok(());
        }
        let is_word = |one: char| one.is_alphanumeric() || one == '_';
        let mut found = BTreeSet::new();
        for line in text.lines() {
            for (at, name) in self.0.iter().flat_map(|name| line.match_indices(name)) {
                let (before, after) = (&line[..at], &line[at + name.len()..]);
                if !before.ends_with(is_word) && !after.starts_with(is_word) {
                    let start = before.char_indices().rev().nth(80).map_or(0, |(at, _)| at);
                    let passage = String::from_iter(line[start..].chars().take(170));
                    found.insert(format!("`kind: swarm` names {name}: {passage}\n"));
                }
            }
        }
        if found.is_empty() {
            Ok(())
        } else {
            Err(found.into_iter().collect())
        }
    }

    /// Like [`Forbidden::check`], for the output of a command and the files in its home directory.
    pub(crate) fn check_all(&self, ran: &Ran) -> Result<(), String> {
        if self.0.is_empty() {
            return Ok(());
        }
        let mut text = format!("{}\n{}\n{}\n", ran.stdout, ran.stderr, ran.asked);
        for (path, content) in ran.files() {
            if path.extension().is_some_and(|end| end == "gz") {
                let mut bytes = Vec::new();
                let file = std::fs::File::open(&path).unwrap();
                flate2::read::GzDecoder::new(file)
                    .read_to_end(&mut bytes)
                    .unwrap();
                text += &String::from_utf8_lossy(&bytes);
            } else if !path.ends_with("work/launchpad.yaml") {
                text += &content;
            }
            text.push('\n');
        }
        self.check(&text)
    }
}

#[tokio::test(start_paused = true)]
async fn search_rejects_a_planted_name_but_no_id_or_key() {
    let fleet = crate::empty_fleet();
    let search = |config, text| {
        Forbidden::of(&fleet, config, &["plan"])
            .check(text)
            .is_err()
    };
    let (swarm, with_channel) = ("kind: swarm", r#"{"kind":"swarm","channel":"stable"}"#);

    for text in [
        "MKE's quorum",
        "<td>MSR</td>",
        "(Kubernetes)",
        "Install MCR",
    ] {
        assert!(search(swarm, text), "{text}");
        assert!(!search("kind: mke", text), "{text}");
        assert_eq!(search(with_channel, text), !text.contains("MCR"), "{text}");
    }
    assert!(!search(
        swarm,
        "[mke-present] spec.mcr mcrConfig MKE_ADMIN_PASSWORD"
    ));
}
