//! Client bundles.

use fake_mke::bundle::{BundleParams, Entry, entries};
use fake_mke::engine::Identity;

fn bundle() -> Vec<Entry> {
    let identity = Identity {
        certificate: "CERT".to_owned(),
        key: "KEY".to_owned(),
    };
    entries(&BundleParams {
        username: "admin",
        host: "mke.lab",
        port: 8443,
        ca: "CA",
        identity: &identity,
    })
}

fn content(path: &str) -> String {
    let entries = bundle();
    let entry = entries.iter().find(|entry| entry.path == path);
    entry.unwrap().content.clone()
}

#[test]
fn bundle_contains_certificates_for_every_client() {
    for directory in ["", "tls/docker/", "tls/kubernetes/"] {
        assert_eq!(content(&format!("{directory}ca.pem")), "CA");
        assert_eq!(content(&format!("{directory}cert.pem")), "CERT");
        assert_eq!(content(&format!("{directory}key.pem")), "KEY");
    }
    assert_eq!(bundle().len(), 15);
}

#[test]
fn bundle_files_contain_the_cluster_address() {
    for script in ["env.sh", "env.cmd"] {
        assert!(content(script).contains("DOCKER_HOST=tcp://mke.lab:8443\n"));
    }
    let kube = content("kube.yml");
    assert!(
        kube.contains("    server: https://mke.lab:6443\n"),
        "{kube}"
    );
    assert!(
        kube.contains("current-context: ucp_mke.lab:6443_admin\n"),
        "{kube}"
    );
    assert!(content("meta.json").contains("tcp://mke.lab:8443"));
}

#[test]
fn keys_are_not_printed() {
    assert!(!format!("{:?}", bundle()).contains("KEY"));
}
