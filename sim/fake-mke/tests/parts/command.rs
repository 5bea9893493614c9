//! The command line of the bootstrapper.

use fake_mke::command::{Command, OPERATIONS, Operation, ProcessContext, Seed, Usage};
use fake_mke::flags::Environment;

fn parse(line: &str) -> Result<Command, Usage> {
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    Command::parse(&words, &Environment::default())
}

#[test]
fn every_operation_has_its_flags() {
    for line in [
        "install --san a --san=b --controller-port 8443 --pod-cidr 10.0.0.0/16 --swarm-only \
         --license {} --pull never --cloud-provider aws --debug --jsonlog -i --unmanaged-cni \
         --default-node-orchestrator=kubernetes --kube-proxy-mode=ipvs --force-minimums \
         --external-service-lb x --preserve-certs \
         --host-address eth0 --data-path-addr eth1 --nodeport-range 1-2 --swarm-port 1 \
         --swarm-grpc-port 2 --skip-cloud-provider-check --disable-tracking --disable-usage \
         --unlock-key k --dns 1.1.1.1 --kv-timeout 1 --kv-snapshot-count 2 --calico-vxlan=false",
        "upgrade --id x --manual-worker-upgrade --force-recent-backup --force-port-check",
        "backup --file x --passphrase y --include-logs=false --no-passphrase",
        "uninstall-ucp --id x --purge-config --no-purge-secret --unmanaged-cni --pull missing",
        "images --list --enable-windows --swarm-only --registry-username u",
        "dump-certs --cluster --ca --etcd",
        "id --debug",
        "agent",
        "serve",
        "proxy",
        "uninstall-agent",
    ] {
        let command = parse(line).unwrap();

        let word = line.split_whitespace().next();
        assert_eq!(Some(command.operation.name()), word);
    }
}

#[test]
fn upgrade_checks_is_a_separate_operation() {
    let command = parse("upgrade checks --force-minimums").unwrap();

    assert_eq!(command.operation, Operation::UpgradeChecks);
    assert!(command.flags.has("force-minimums"));
    assert_eq!(parse("upgrade check").unwrap_err().status, 1);
}

#[test]
fn no_flag_is_listed_twice() {
    for (_, operation) in OPERATIONS {
        let mut names: Vec<&str> = operation.flags().iter().map(|flag| flag.name).collect();
        let count = names.len();
        names.sort_unstable();
        names.dedup();

        assert_eq!(names.len(), count, "{operation:?}");
    }
}

#[test]
fn an_unknown_flag_is_incorrect_usage() {
    let usage = parse("install --sann=x").unwrap_err();

    assert_eq!(usage.status, 1);
    assert!(
        usage
            .text
            .starts_with("Incorrect Usage: flag provided but not defined: -sann\n"),
        "{}",
        usage.text
    );
}

#[test]
fn an_unknown_operation_has_no_help_topic() {
    let usage = parse("instal").unwrap_err();

    assert_eq!(
        (usage.text.as_str(), usage.status),
        ("No help topic for 'instal'", 3)
    );
    assert_eq!(parse("help").unwrap_err().status, 0);
    assert_eq!(parse("").unwrap_err().status, 0);
}

#[test]
fn neither_environment_nor_seed_is_printed() {
    let world = ProcessContext {
        image: "x".to_owned(),
        environment: [("NAME", "secret")].into_iter().collect(),
        seed: Seed([77; 32]),
    };

    let shown = format!("{world:?}");
    assert!(
        !shown.contains("secret") && !shown.contains("77"),
        "{shown}"
    );
}
