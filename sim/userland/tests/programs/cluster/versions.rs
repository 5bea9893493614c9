//! Tests which API versions each engine supports.

use super::*;

const TOO_OLD: &str = "client version 1.24 is too old. Minimum supported API version is 1.40, please upgrade \
                       your client to a newer version";

#[tokio::test(start_paused = true)]
async fn an_engine_refuses_clients_that_are_too_old_or_too_new() {
    let cluster = Cluster::new(61, 2);
    cluster.stop(1);
    cluster.start_as(1, "29.0.4");

    let (old, _) = cluster.get(0, "/v1.24/version").await;
    let (status, answer) = cluster.get(1, "/v1.24/version").await;
    let (newest, _) = cluster.get(1, "/v1.40/version").await;
    let (_, too_new) = cluster.get(0, "/v1.45/version").await;

    assert_eq!((old, status, newest), (200, 400, 200));
    assert_eq!(answer["message"], TOO_OLD);
    assert_eq!(
        too_new["message"],
        "client version 1.45 is too new. Maximum supported API version is 1.44"
    );
}

#[tokio::test(start_paused = true)]
async fn daemon_json_lowers_the_minimum_api_version() {
    let cluster = Cluster::new(62, 1);
    cluster.stop(0);
    cluster.fleet.host(cluster.hosts[0], |host| {
        let root = fleet::files::Credentials::root();
        let text = "{\"min-api-version\": \"1.24\"}";
        let path = "/etc/docker/daemon.json";
        host.files
            .make_dirs("/etc/docker", 0o755, &root, Duration::ZERO)
            .unwrap();
        host.files
            .write(path, text, 0o644, &root, Duration::ZERO)
            .unwrap();
    });
    cluster.start_as(0, "29.0.4");

    let (status, version) = cluster.get(0, "/v1.24/version").await;

    assert_eq!((status, &version["MinAPIVersion"]), (200, &"1.24".into()));
}
