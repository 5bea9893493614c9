//! The Kubernetes version of each MKE release.

use serde_json::Value;

use super::{Cluster, document, request};

#[test]
fn kubernetes_version_follows_the_mke_minor_version() {
    let mut cluster = Cluster::new();

    for (release, wanted) in [
        ("3.2.0", "v1.18.0"),
        ("3.4.1", "v1.18.0"),
        ("3.5.5", "v1.21.0"),
        ("3.8.8", "v1.31.0"),
        ("3.9.0-rc1", "v1.34.0"),
        ("latest", "v1.34.0"),
    ] {
        let answer = cluster.send(release, request("GET", "/api/v1/nodes/m1", &Value::Null));

        let version = &document(&answer)["status"]["nodeInfo"]["kubeletVersion"];
        assert_eq!(version, wanted, "{release}");
    }
}
