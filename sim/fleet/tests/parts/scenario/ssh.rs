//! Settings of SSH servers in a scenario.

use fleet::scenario::SshSpec;

#[test]
fn ssh_settings_render_as_sshd_config() {
    let spec: SshSpec = serde_saphyr::from_str(
        "max-startups: 2:50:4\nmax-sessions: 3\nlogin-grace-time: 5s\nbanner: Stop!\n\
         methods: [publickey]\nciphers: [aes256-ctr, aes128-ctr]\naccept-env: [LC_*]\n",
    )
    .unwrap();

    assert_eq!(
        spec.text(),
        "# Written by the scenario.\nMaxStartups 2:50:4\nMaxSessions 3\nLoginGraceTime 5\n\
         Banner /etc/issue.scenario\nCiphers aes256-ctr,aes128-ctr\nAcceptEnv LC_*\n\
         PubkeyAuthentication yes\nPasswordAuthentication no\n\
         KbdInteractiveAuthentication no\n"
    );
}
