//! Tests the validation of dockerd's configuration.

use crate::cluster::Cluster;
use crate::testing::{CommandOutput, host_of, run_with};

async fn validate(profile: &str, channel: &str, words: &[&str], stdin: &str) -> CommandOutput {
    let (fleet, host) = host_of(profile, |_| {});
    fleet.add_engine_repository("https://repos.mirantis.com", channel);
    let script = format!(
        "printf '[m]\\nname=m\\nbaseurl=https://repos.mirantis.com/rocky/9/x86_64/{channel}\\n\
         gpgcheck=0\\n' > /etc/yum.repos.d/m.repo; dnf install -y -q docker-ee"
    );
    let installed = crate::testing::bash(&fleet, host, &script).await;
    assert_eq!(installed.status, 0, "{installed:?}");
    run_with(&fleet, host, &[&["dockerd"], words].concat(), stdin).await
}

#[tokio::test(start_paused = true)]
async fn validate_accepts_valid_config_and_reports_errors() {
    // The messages are from published runs of 26.1.5 and 29.9.3.
    let rows = [
        ("{\"live-restore\": true}", "configuration OK\n"),
        ("", "configuration OK\n"),
        (
            "{\"no-such-key\": true}",
            "the following directives don't match any configuration option: no-such-key\n",
        ),
        (
            "{\"log-level\": \"loud\"}",
            "merged configuration validation from file and command line flags failed: invalid \
             logging level: loud\n",
        ),
        (
            "[]",
            "json: cannot unmarshal array into Go value of type map[string]interface {}\n",
        ),
    ];

    for (text, said) in rows {
        let words = ["--validate", "--config-file", "/dev/stdin"];
        let ran = validate("rocky-9", "stable-25.0", &words, text).await;

        let is_good = said == "configuration OK\n";
        let before = match is_good {
            true => "",
            false => "unable to configure the Docker daemon with file /dev/stdin: ",
        };
        assert_eq!(ran.stderr, format!("{before}{said}"));
        assert_eq!((ran.stdout.as_str(), ran.status), ("", u8::from(!is_good)));
    }
}

#[tokio::test(start_paused = true)]
async fn explicit_config_file_must_exist() {
    let words = ["--validate", "--config-file=/tmp/none.json"];

    let named = validate("rocky-9", "stable-25.0", &words, "").await;
    let default = validate("rocky-9", "stable-25.0", &words[..1], "").await;

    assert_eq!(
        named.stderr,
        "unable to configure the Docker daemon with file /tmp/none.json: open /tmp/none.json: no \
         such file or directory\n"
    );
    assert_eq!(default.stderr, "configuration OK\n");
}

#[tokio::test(start_paused = true)]
async fn an_old_engine_cannot_validate() {
    let ran = validate("rocky-9", "stable-20.10", &["--validate"], "").await;

    assert_eq!(
        (ran.status, ran.stderr.as_str()),
        (1, "unknown flag: --validate\nSee 'dockerd --help'.\n")
    );
}

#[tokio::test(start_paused = true)]
async fn some_settings_make_an_engine_lose_its_state() {
    let state = "docker info --format '{{.Swarm.LocalNodeState}} {{.Images}}'";
    for (settings, expected) in [
        (r#"{"debug": true}"#, "active 1\n"),
        (r#"{"data-root": "/srv/docker"}"#, "inactive 0\n"),
        (r#"{"userns-remap": "default"}"#, "inactive 0\n"),
        (r#"{"storage-driver": "vfs"}"#, "active 0\n"),
        (
            r#"{"features": {"containerd-snapshotter": true}}"#,
            "active 0\n",
        ),
    ] {
        let cluster = Cluster::swarm(1, 1, 0).await;
        cluster.good(0, "docker pull busybox").await;
        let write = format!("mkdir -p /etc/docker; echo '{settings}' >/etc/docker/daemon.json");
        cluster.good(0, &write).await;

        cluster.stop(0);
        cluster.start(0);
        cluster.wait(10).await;

        assert_eq!(cluster.good(0, state).await, expected, "{settings}");
    }
}
