//! Tests apt with `-o Dir::…` overrides and local `file:` repositories.

use crate::testing::{bash, host_of};

/// Matches the behaviour of `apt-get` 2.6.1 on Debian 12.
#[tokio::test(start_paused = true)]
async fn packages_are_collected_and_installed_without_a_network() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    let collect = "mkdir -p /srv/lists /srv/archives; : > /srv/status\n\
        o='-o Dir::State::lists=/srv/lists -o Dir::State::status=/srv/status -o Dir::Cache::archives=/srv/archives'\n\
        apt-get -qq $o update; apt-get -qq -y -d $o install jq; cd /srv; ls archives\n\
        for file in archives/*.deb; do dpkg-deb -f $file; set -- $(sha256sum $file)\n\
        printf 'Filename: %s\\nSize: %s\\nSHA256: %s\\n\\n' $file $(wc -c < $file) $1; done > Packages";
    let collected = bash(&fleet, host, collect).await;
    assert!(
        collected
            .stdout
            .contains("libjq1_1.6-2.1+deb12u2_amd64.deb"),
        "{collected:?}"
    );
    fleet.world(|world| world.network.without_outside.insert(host));

    let install = |trust: &str| {
        format!(
            "mkdir -p /srv/own; echo 'deb {trust} file:/srv ./' > /srv/x.list\n\
             o='-o Dir::State::lists=/srv/own -o Dir::Etc::sourcelist=/srv/x.list -o Dir::Etc::sourceparts=/dev/null'\n\
             apt-get -qq $o update; echo $?; apt-get -qq -y $o install jq; echo $?"
        )
    };
    let untrusted = bash(&fleet, host, &install("")).await;
    let damaged = "echo x >> /srv/archives/libjq1_1.6-2.1+deb12u2_amd64.deb\n";
    let whole = "sed -i '$d' /srv/archives/libjq1_1.6-2.1+deb12u2_amd64.deb\n";
    let refused = bash(
        &fleet,
        host,
        &(damaged.to_owned() + &install("[trusted=yes]")),
    )
    .await;
    let installed = bash(
        &fleet,
        host,
        &(whole.to_owned() + &install("[trusted=yes]")),
    )
    .await;

    assert_eq!(untrusted.stdout, "100\n100\n", "{untrusted:?}");
    assert!(
        untrusted.stderr.contains("does not have a Release file"),
        "{untrusted:?}"
    );
    assert!(refused.stdout.ends_with("\n100\n"), "{refused:?}");
    assert!(refused.stderr.contains("unexpected size"), "{refused:?}");
    assert_eq!(installed.stdout.lines().last(), Some("0"), "{installed:?}");
}
