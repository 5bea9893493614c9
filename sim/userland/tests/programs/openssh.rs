//! Tests `ssh` and `sshd`. The expected messages were recorded with OpenSSH 9.2.

use fleet::listener::{KeyKind, halves_of, key_of, text_of};

use crate::testing;

const CONFIG: &str = "ListenAddress 127.0.0.1
HostKey /tmp/server
AuthorizedKeysFile /tmp/keys
AuthenticationMethods publickey
PermitRootLogin prohibit-password
AllowUsers root
ForceCommand echo one; echo two >&2; exit 3
PermitUserRC no
UsePAM no
PidFile none
LoginGraceTime 20
ClientAliveInterval 15
";

/// Writes keys and a configuration, runs the script `change`, and connects to a local `sshd`. Returns `ssh`'s result.
async fn connect(change: &str, port: u16) -> testing::CommandOutput {
    let (fleet, host) = testing::fleet();
    let key = |name: &str| key_of(1, KeyKind::Ecdsa, &[name]).unwrap();
    let mut script = "umask 077\n".to_owned();
    let mut write = |path: &str, text: &str| {
        let text = text.trim_end();
        script.push_str(&format!("cat >/tmp/{path} <<'END'\n{text}\nEND\n"));
    };
    for name in ["server", "client", "other"] {
        write(name, &halves_of(&key(name)).unwrap().1);
    }
    write(
        "keys",
        &format!("restrict {}", text_of(key("client").public_key())),
    );
    write(
        "known",
        &format!("source {}", text_of(key("server").public_key())),
    );
    write("config", CONFIG);
    script.push_str(&format!(
        "{change}
        sshd -D -e -f /tmp/config -p 7946 2>/dev/null &
        sleep 1
        ssh -F /dev/null -T -i /tmp/client -l root -p {port} -o BatchMode=yes -o ConnectTimeout=10 \\
          -o HostKeyAlias=source -o StrictHostKeyChecking=yes -o UserKnownHostsFile=/tmp/known \\
          -o GlobalKnownHostsFile=/dev/null -o ServerAliveInterval=15 127.0.0.1
        status=$?
        kill $!
        exit $status"
    ));
    testing::bash(&fleet, host, &script).await
}

#[tokio::test(start_paused = true)]
async fn client_receives_output_and_status_of_the_forced_command() {
    let ran = connect("", 7946).await;

    assert_eq!(
        (ran.stdout.as_str(), ran.stderr.as_str()),
        ("one\n", "two\n")
    );
    assert_eq!(ran.status, 3);
}

#[tokio::test(start_paused = true)]
async fn connection_fails_with_a_wrong_key_or_port() {
    for (change, port, said) in [
        (
            "cp /tmp/other /tmp/client",
            7946,
            "root@127.0.0.1: Permission denied (publickey).",
        ),
        (
            "cp /tmp/other /tmp/server",
            7946,
            "Host key verification failed.",
        ),
        (
            "chmod 644 /tmp/client",
            7946,
            "root@127.0.0.1: Permission denied (publickey).",
        ),
        (
            "echo 'root:!:1::::::' >/etc/shadow",
            7946,
            "root@127.0.0.1: Permission denied (publickey).",
        ),
        (
            "",
            7947,
            "ssh: connect to host 127.0.0.1 port 7947: Connection refused",
        ),
    ] {
        let ran = connect(change, port).await;

        assert_eq!(ran.stdout, "", "{change}");
        let last = ran.stderr.lines().last().unwrap_or_default();
        assert_eq!((last.trim_end(), ran.status), (said, 255), "{change}");
    }
}

#[tokio::test(start_paused = true)]
async fn sshd_reports_a_bind_failure() {
    let script =
        "sed -i s/127.0.0.1/10.9.9.9/ /tmp/config; sshd -D -e -f /tmp/config -p 7946; echo $?";
    let ran = connect(&format!("{script}; exit 0"), 7946).await;

    let said = "Bind to port 7946 on 10.9.9.9 failed: Cannot assign requested address.\r\n\
                Cannot bind any address.\r\n";
    assert_eq!((ran.stdout.as_str(), ran.stderr.as_str()), ("255\n", said));
}
