//! Unusual login environments: non-Bourne shells that print banners, a low `MaxSessions`, a read-only home,
//! a `noexec` `/tmp`, sudo that requires a password or a terminal, and doas instead of sudo.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
use crate::lab::Host;
use crate::lab::services::MKE_VERSIONS;

/// The login environment of one host.
struct Login {
    host: &'static str,
    shell: &'static str,
    /// The packages to install first.
    packages: &'static str,
    /// The setup script, run as root.
    set_up: &'static str,
    /// The `MaxSessions` setting of sshd.
    sessions: u8,
}

/// Every shell prints a banner from a startup file that it reads even in SSH sessions without a terminal.
const LOGINS: &[Login] = &[
    Login {
        host: "m1",
        shell: "/bin/bash",
        packages: "",
        set_up: r#"
            for file in .bashrc .profile .bash_profile; do
                printf '%s\n' "echo bash greets from $file" 'echo and complains >&2' \
                    "printf 'without a line feed'" >"/home/lab/$file"
            done"#,
        sessions: 2,
    },
    Login {
        host: "w1",
        shell: "/usr/bin/fish",
        packages: "fish",
        set_up: r#"
            mkdir -p /home/lab/.config/fish
            printf '%s\n' 'echo fish greets' 'echo and complains >&2' >/home/lab/.config/fish/config.fish
            chown -R lab: /home/lab/.config"#,
        sessions: 1,
    },
    Login {
        host: "w2",
        shell: "/usr/bin/tcsh",
        packages: "tcsh",
        // A read-only home directory.
        set_up: r#"
            echo 'echo tcsh greets' >/home/lab/.cshrc
            mount --bind /home/lab /home/lab
            mount -o remount,bind,ro /home/lab"#,
        sessions: 10,
    },
    Login {
        host: "w3",
        shell: "/usr/bin/zsh",
        packages: "zsh opendoas",
        set_up: r#"
            printf '%s\n' 'echo zsh greets' 'echo and complains >&2' >/home/lab/.zshenv
            mount -o remount,noexec /tmp
            rm /usr/bin/sudo
            (umask 077 && echo 'permit nopass lab' >/etc/doas.conf)"#,
        sessions: 10,
    },
];

/// Timeout for a run to report a problem that it finds on first contact with the hosts.
const FIRST_LOOK: Duration = Duration::from_secs(20);

/// How long an sshd may take to listen again.
const BACK: Duration = Duration::from_secs(30);

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    set_up(test).await?;
    let path = test.save(&test.lab.config())?;
    no_shell(test, &path).await?;
    no_privilege(test, &path).await?;

    let before = Baseline::of(&test.lab.hosts).await?;
    let plan = test.launchpad()?.run(&["plan", "-c", &path]).await?;
    test.check_equal("the exit status of a plan", plan.code, 3);
    before.check_unchanged(test, "in a plan").await?;
    test.launchpad()?
        .run(&["apply", "-c", &path])
        .await?
        .expect(0)?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_clean(test, "after an apply").await?;
    let plan = test.launchpad()?.run(&["plan", "-c", &path]).await?;
    test.check_equal("the exit status of a plan with nothing to do", plan.code, 0);
    Ok(())
}

/// Configures the login environments, and verifies them.
async fn set_up(test: &mut TestContext) -> Result<()> {
    let lab = &test.lab;
    let found = try_join_all(LOGINS.iter().map(|login| async move {
        let host = lab.host(login.host)?;
        let Login {
            shell,
            packages,
            set_up,
            sessions,
            ..
        } = login;
        let install = if packages.is_empty() {
            String::new()
        } else {
            format!(
                "apt-get update -q; DEBIAN_FRONTEND=noninteractive apt-get install -y -q {packages}"
            )
        };
        let script = format!(
            "set -eu\n{install}\n{set_up}\nusermod -s {shell} lab\n\
             echo 'MaxSessions {sessions}' >/etc/ssh/sshd_config.d/sessions.conf\n\
             systemctl reload ssh\n"
        );
        host.sh(&script).await?;
        let limit = host.sh("sshd -T | grep -x 'maxsessions .*'").await?;
        // sshd does not listen while it reloads its configuration.
        host.wait_ssh(BACK).await?;
        let greeting = host.ssh(&["true"]).run().await?;
        Ok::<_, anyhow::Error>((limit.text().to_owned(), greeting.stdout))
    }))
    .await
    .context("the hosts cannot be made strange")?;
    for (login, (limit, greeting)) in LOGINS.iter().zip(found) {
        let wanted = format!("maxsessions {}", login.sessions);
        test.check_equal(&format!("the sshd of {}", login.host), limit, wanted);
        test.check(greeting.contains("greets"), || {
            format!("the shell of {} does not greet: {greeting}", login.host)
        });
    }
    Ok(())
}

/// Checks the error for a user whose shell is `nologin`.
async fn no_shell(test: &mut TestContext, path: &str) -> Result<()> {
    let host = test.lab.host("w2")?.clone();
    host.sh("usermod -s /usr/sbin/nologin lab").await?;
    let address = host.ip.to_string();
    let refusal = ExpectedRefusal {
        when: "with a login shell that ends at once",
        within: FIRST_LOOK,
        says: &[
            &address,
            "This account is currently not available",
            "`usermod -s /bin/sh USER`",
        ],
        never_says: &[],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    host.sh("usermod -s /usr/bin/tcsh lab").await?;
    Ok(())
}

/// Checks that one run reports all three: sudo requires a terminal, sudo requires a password, doas requires a password.
async fn no_privilege(test: &mut TestContext, path: &str) -> Result<()> {
    let host = |name: &str| test.lab.host(name).cloned();
    let (tty, password, doas) = (host("w1")?, host("w2")?, host("w3")?);
    tty.sh("echo 'Defaults requiretty' >/etc/sudoers.d/tty")
        .await?;
    let rule = |rule: &str| format!("echo 'lab ALL=(ALL) {rule}' >/etc/sudoers.d/lab");
    password.sh(&rule("ALL")).await?;
    doas.sh("echo 'permit lab' >/etc/doas.conf").await?;
    let before = Baseline::of(&test.lab.hosts).await?;
    let addresses: Vec<String> = [&tty, &password, &doas]
        .map(|host| host.ip.to_string())
        .into();
    let mut says = vec![
        "`lab` is not root",
        "you must have a tty to run sudo",
        "`Defaults:lab !requiretty`",
        "a password is required",
        "`lab ALL=(ALL) NOPASSWD: ALL`",
        "doas: Authentication required",
        "`permit nopass lab`",
    ];
    says.extend(addresses.iter().map(String::as_str));
    let refusal = ExpectedRefusal {
        when: "without a way to become root",
        within: FIRST_LOOK,
        says: &says,
        never_says: &["the cluster needs are already in use"],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    test.moment("after-refusal").await?;
    before
        .check_unchanged(test, "without a way to become root")
        .await?;
    // Follow the hints verbatim.
    tty.sh("echo 'Defaults:lab !requiretty' >/etc/sudoers.d/zz-tty")
        .await?;
    password.sh(&rule("NOPASSWD: ALL")).await?;
    doas.sh("echo 'permit nopass lab' >/etc/doas.conf").await?;
    check_modes(test, &[tty, password]).await
}

/// Checks that sudo accepts the new sudoers files. Otherwise the test would prove nothing.
async fn check_modes(test: &mut TestContext, hosts: &[Host]) -> Result<()> {
    for host in hosts {
        let id = host.ssh(&["sudo", "-n", "id", "-u"]).run().await?;
        let last = id.text().lines().last().unwrap_or_default().to_owned();
        test.check_equal(&format!("sudo on {}", host.name), last, "0".to_owned());
    }
    Ok(())
}
