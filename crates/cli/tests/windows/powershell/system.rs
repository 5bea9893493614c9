//! Test cases for privileges, facts, environment variables and network access.

use std::collections::BTreeMap;

use configurer::environment::Edit;
use configurer::sources::Sources;
use fleet::windows::DAEMON_JSON;
use product::facts::EngineState;
use rig::privilege::Privilege;
use rig::{Command, Effect};

use crate::powershell::engine::{commands, repository};
use crate::powershell::simulated::{REPOSITORY, WORKER, engine_of};
use crate::powershell::worker::{Worker, script};

fn set_variables(worker: &Worker, set: &[(&str, &str)], unset: &[&str]) -> Command {
    let edit = Edit {
        text: configurer::environment::to_text(set.iter().copied()),
        set: set.iter().map(|(name, _)| (*name).to_owned()).collect(),
        unset: unset.iter().map(|name| (*name).to_owned()).collect(),
    };
    commands(vec![worker.platform.write_environment(&edit)]).remove(0)
}

pub(crate) async fn an_administrator_is_recognised(worker: &Worker) {
    let detected = Privilege::detected(&worker.ok(script("detect_privilege")).await);
    let access = rig::access::ask(&worker.host, &[]).await.unwrap();

    assert_eq!(detected, Ok(Privilege::Administrator));
    assert_eq!(access.privilege, detected);
    assert_eq!(access.places.len(), 2);
    let is_usable = |place: &rig::access::Place| place.exists && place.free_kib > Some(0);
    assert!(access.places.iter().all(is_usable), "{access:?}");
    assert!(worker.facts().await.has_root());
}

pub(crate) async fn a_non_elevated_session_cannot_change_the_host(worker: &Worker) {
    let detected = Privilege::detected(&worker.ok(script("detect_privilege")).await);
    let access = rig::access::ask(&worker.host, &[]).await.unwrap();

    assert!(detected.unwrap_err().is_windows);
    assert!(access.privilege.unwrap_err().is_windows);
    assert!(!worker.facts().await.has_root());
    let reboot = configurer::windows::request_reboot();
    worker.fails(reboot, 1, "Access is denied").await;
    let set = set_variables(worker, &[("CASE_ONE", "1")], &[]);
    worker.fails(set, 1, "registry access is not allowed").await;
}

pub(crate) async fn facts_are_gathered_on_a_host_without_an_engine(worker: &Worker) {
    let facts = worker.facts().await;

    assert_eq!(
        facts.platform().unwrap().support().machine,
        "Windows Server 2022"
    );
    assert_eq!(
        (&*facts.system.hostname, &*facts.network.internal_address),
        ("w1", WORKER)
    );
    assert_eq!(facts.engine.state, EngineState::Absent);
    assert_eq!(
        (facts.files.texts.daemon_json, facts.files.texts.repository),
        (None, None)
    );
    assert_eq!(
        (facts.files.leftovers.len(), facts.files.secret_hashes.len()),
        (0, 0)
    );
}

pub(crate) async fn facts_reflect_the_engine_state(worker: &Worker) {
    let own = r"C:\Program Files\launchpad";
    worker.write(DAEMON_JSON, "{\"debug\": true}").await;
    worker.write(&format!(r"{own}\packages-1\file"), "").await;
    worker
        .write(r"C:\ProgramData\docker\docker.lic", "one")
        .await;
    worker.ok(worker.platform.restart_engine()).await;

    let facts = worker.facts().await;
    assert_eq!(facts.engine_version(), Some(&*engine_of("stable-25.0")));
    assert_eq!(facts.files.texts.daemon_json.unwrap(), "{\"debug\": true}");
    assert_eq!(facts.files.leftovers, [format!(r"{own}\packages-1")]);
    assert_eq!(facts.files.secret_hashes.len(), 1);
    assert!(!facts.engine.needs_restart);

    let mut owned = configurer::Owned::default();
    let license = r"C:\ProgramData\former\docker.lic";
    owned.files.insert(license.to_owned(), "0".to_owned());
    let record = worker.platform.record(&owned);
    configurer::carry_out(&worker.host, &record).await.unwrap();
    worker.write(license, "two").await;
    worker
        .write(&format!(r"{own}\docker-config-2\file"), "")
        .await;
    let proxy = [("NO_PROXY", "localhost")];
    worker.ok(set_variables(worker, &proxy, &[])).await;

    let facts = worker.facts().await;
    assert_eq!(
        (facts.files.leftovers.len(), facts.files.secret_hashes.len()),
        (2, 2)
    );
    assert_eq!(facts.files.owned, owned);
    assert!(facts.engine.needs_restart);
}

pub(crate) async fn system_environment_variables_are_set_and_removed(worker: &Worker) {
    let both = [("CASE_ONE", "1"), ("CASE_TWO", "\u{e4}")];
    for (set, unset, expected) in [
        (&both[..], &[][..], "CASE_ONE=1\nCASE_TWO=\u{e4}\n"),
        (&[("case_one", "2")], &["CASE_TWO"], "CASE_ONE=2\n"),
        (&[], &["CASE_ONE", "CASE_TWO"], ""),
    ] {
        worker.ok(set_variables(worker, set, unset)).await;

        let found = worker.facts().await.files.texts.environment.unwrap();
        // On a real host, launchpad may have set other variables too.
        let lines = found.split_inclusive('\n');
        let found: String = lines.filter(|line| line.starts_with("CASE_")).collect();
        assert_eq!(found, expected);
    }
}

pub(crate) async fn sources_and_channels_are_probed(worker: &Worker) {
    let (direct, unknown) = (BTreeMap::new(), "https://unknown.test/");
    let (good, missing) = (
        "https://get.mirantis.com/install.ps1",
        "https://get.mirantis.com/none",
    );
    for (places, unreachable) in [
        (&[][..], &[][..]),
        (&[good], &[]),
        (&[good, missing, unknown], &[missing, unknown]),
    ] {
        let places = places.iter().map(|url| (*url).to_owned()).collect();
        let sources = Sources {
            places,
            repository: None,
        };

        let seen = sources.read(&worker.ok(worker.platform.probe(&sources, &direct)).await);

        assert_eq!(seen.unreachable.keys().collect::<Vec<_>>(), unreachable);
    }
    for (url, channel, expected) in [
        (
            REPOSITORY,
            "stable-25.0",
            Some((Some(engine_of("stable-25.0")), false)),
        ),
        (REPOSITORY, "none", Some((None, true))),
        (unknown, "stable-25.0", None),
    ] {
        let repository = repository(worker, url, channel, &Default::default());
        let read = worker
            .platform
            .read_channel(&repository, Default::default(), &direct);

        let offer = repository.offer(&worker.ok(read).await);

        assert_eq!(
            offer.map(|offer| (offer.newest, offer.missing.is_some())),
            expected
        );
    }
}

pub(crate) async fn probes_use_the_configured_proxy(worker: &Worker) {
    let places = [
        "https://get.mirantis.com/".to_owned(),
        format!("{REPOSITORY}/"),
    ];
    let sources = Sources {
        places: places.into(),
        repository: None,
    };
    let environment = [
        ("HTTPS_PROXY", "me:p%40ss@proxy.test:3128"),
        ("NO_PROXY", "localhost, repos.mirantis.com"),
    ];
    let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));

    worker
        .ok(worker.platform.probe(&sources, &environment.into()))
        .await;

    let log = Command::raw("Get-Content $env:WINDOWS_ROOT/calls.log", Effect::Read);
    assert_eq!(
        worker.ok(log).await,
        "proxy http://proxy.test:3128/ get.mirantis.com\n"
    );
}
