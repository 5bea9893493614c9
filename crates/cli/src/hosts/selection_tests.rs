//! Tests for host selection.

use super::*;
use config::{EmptyWorld, Source, load};

fn config() -> Config {
    let text = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts:
  - {role: manager, ssh: {address: 10.0.0.1}, labels: {zone: a1}}
  - {role: manager, openSSH: {address: m2.example.com}}
  - {role: worker, ssh: {address: 10.0.0.3, port: 22}}
  - {role: worker, ssh: {address: 10.0.0.3, port: 2222}}
  - {role: worker, ssh: {address: 'fd00::4'}, labels: {zone: a2}}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8}
";
    let source = Source {
        name: "toy.yaml".to_owned(),
        text: text.as_bytes().to_vec(),
    };
    load(source, &EmptyWorld).unwrap().config
}

fn selection(targets: &[&str], role: Option<&str>) -> HostSelection {
    HostSelection {
        targets: targets.iter().map(|it| (*it).to_owned()).collect(),
        role: role.map(str::to_owned),
        os: None,
        first: None,
        all: None,
        parallel: None,
        timeout: None,
        sudo: false,
    }
}

fn names(chosen: &[SelectedHost]) -> Vec<&str> {
    chosen.iter().map(|one| one.name.as_str()).collect()
}

fn found(targets: &[&str], role: Option<&str>) -> Vec<String> {
    let chosen = candidates(&config(), &selection(targets, role)).unwrap();
    chosen.into_iter().map(|one| one.name).collect()
}

fn refused(targets: &[&str]) -> String {
    candidates(&config(), &selection(targets, None))
        .unwrap_err()
        .to_string()
}

#[test]
fn a_target_is_an_address_with_or_without_a_port() {
    assert_eq!(found(&["10.0.0.1"], None), ["10.0.0.1"]);
    assert_eq!(found(&["10.0.0.1:22"], None), ["10.0.0.1"]);
    assert_eq!(found(&["M2.example.com:22"], None), ["m2.example.com"]);
    assert_eq!(found(&["10.0.0.3:2222"], None), ["10.0.0.3:2222"]);
    for target in ["fd00::4", "[fd00::4]", "[fd00:0::4]:22"] {
        assert_eq!(found(&[target], None), ["fd00::4"], "{target}");
    }
}

#[test]
fn targets_keep_their_order_and_are_deduplicated() {
    let targets = ["fd00::4", "10.0.0.1", "[fd00::4]:22"];

    assert_eq!(found(&targets, None), ["fd00::4", "10.0.0.1"]);
}

#[test]
fn rejects_unknown_invalid_and_ambiguous_targets() {
    assert_eq!(
        refused(&["10.0.0.9"]),
        "no host `10.0.0.9` in the configuration; it has `10.0.0.1`, `m2.example.com`, \
         `10.0.0.3:22`, `10.0.0.3:2222`, `fd00::4`"
    );
    assert!(refused(&["10.0.0.1:23"]).contains("no host `10.0.0.1:23`"));
    assert!(refused(&["10.0.0.1:ssh"]).contains("invalid port `ssh` in the target `10.0.0.1:ssh`"));
    assert!(refused(&["[fd00::4]22"]).contains("neither"));
    let both = refused(&["10.0.0.3"]);
    assert!(
        both.ends_with("use one of `10.0.0.3:22`, `10.0.0.3:2222`"),
        "{both}"
    );
}

#[test]
fn roles_and_patterns_select_several_hosts_in_natural_order() {
    let workers = ["10.0.0.3:22", "10.0.0.3:2222", "fd00::4"];

    assert_eq!(found(&["worker"], None), workers);
    assert_eq!(found(&["workers", "10.0.0.3:22"], None), workers);
    assert_eq!(
        found(&["M?.*", "*.1"], None),
        ["m2.example.com", "10.0.0.1"]
    );
}

#[test]
fn labels_select_hosts_by_value_or_pattern() {
    assert_eq!(found(&["zone=a2"], None), ["fd00::4"]);
    assert_eq!(found(&["zone=*"], None), ["10.0.0.1", "fd00::4"]);
}

#[test]
fn negated_selectors_remove_hosts() {
    assert_eq!(found(&["!10.*", "worker"], None), ["fd00::4"]);
    assert_eq!(found(&["!worker", "!10.0.0.1"], None), ["m2.example.com"]);
    assert_eq!(refused(&["!*"]), "`!*` excludes all hosts");
}

#[test]
fn a_selector_without_a_match_is_an_error() {
    assert!(refused(&["worker", "db*"]).contains("matches `db*`"));
    assert!(refused(&["!msr"]).contains("has the role `msr`"));
    assert!(refused(&["zone=b"]).contains("has the label `zone=b`"));
    assert!(refused(&[""]).contains("no host ``"));
}

#[test]
fn localhost_does_not_have_to_be_configured() {
    assert_eq!(found(&["localhost"], None), ["localhost"]);
}

#[test]
fn a_role_filters_the_targets() {
    assert_eq!(found(&[], Some("manager")), ["10.0.0.1", "m2.example.com"]);
    assert_eq!(found(&["10.0.0.1", "fd00::4"], Some("worker")), ["fd00::4"]);
    let error = candidates(&config(), &selection(&[], Some("boss"))).unwrap_err();
    assert!(error.to_string().contains("unknown role `boss`"), "{error}");
}

#[test]
fn the_os_filter_accepts_an_empty_selection() {
    let chosen = candidates(&config(), &selection(&["fd00::4"], Some("manager"))).unwrap();
    assert_eq!(names(&chosen), [""; 0]);

    let kept = keep_os(chosen, "linux", &BTreeMap::new());

    assert_eq!(names(&kept), [""; 0]);
}

#[test]
fn the_os_filter_preserves_order() {
    let chosen = candidates(&config(), &selection(&[], None)).unwrap();
    let systems: BTreeMap<String, String> = [
        ("fd00::4", "ubuntu"),
        ("10.0.0.1", "ubuntu"),
        ("m2.example.com", "rhel"),
        ("10.0.0.3:22", "windows"),
    ]
    .map(|(name, id)| (name.to_owned(), id.to_owned()))
    .into();

    let kept = |wanted| keep_os(chosen.clone(), wanted, &systems);

    // The host with an unknown OS is kept, so that its connection error is reported later.
    assert_eq!(
        names(&kept("Ubuntu")),
        ["10.0.0.1", "10.0.0.3:2222", "fd00::4"]
    );
    assert_eq!(names(&kept("windows")), ["10.0.0.3:22", "10.0.0.3:2222"]);
    assert_eq!(names(&kept("linux")).len(), 4);
}

#[test]
fn selecting_several_hosts_requires_the_all_flag() {
    let chosen = candidates(&config(), &selection(&[], None)).unwrap();
    let with = |change: fn(&mut HostSelection), cardinality| {
        let mut selection = selection(&[], None);
        change(&mut selection);
        check_count(chosen.clone(), &selection, cardinality)
    };

    let error = with(|_| {}, Cardinality::Many).unwrap_err().to_string();
    assert!(
        error.contains("5 hosts match") && error.contains("`--all`"),
        "{error}"
    );
    let all = with(|it| it.all = Some(true), Cardinality::Many).unwrap();
    assert_eq!(all.len(), 5);
    let first = with(|it| it.first = Some(true), Cardinality::One).unwrap();
    assert_eq!(names(&first), ["10.0.0.1"]);
    let error = with(|it| it.all = Some(true), Cardinality::One)
        .unwrap_err()
        .to_string();
    assert!(error.contains("needs exactly one host"), "{error}");
}

#[test]
fn the_first_flag_fails_if_no_host_matches() {
    let mut selection = selection(&[], None);
    selection.first = Some(true);

    assert!(check_count(Vec::new(), &selection, Cardinality::Many).is_err());
    selection.first = None;
    assert!(
        check_count(Vec::new(), &selection, Cardinality::Many)
            .unwrap()
            .is_empty()
    );
}
