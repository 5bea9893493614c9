//! `launchpad.exe`, on Windows or under Wine. `./dev platform windows` also runs the ignored
//! tests, with `FLEET` set to the directory of a fleet for `cluster.yaml`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use russh::keys::agent::client::AgentClient;
use tokio::net::windows::named_pipe::ServerOptions;
use windows_permissions::constants::{AceFlags, SeObjectType, SecurityInformation};
use windows_permissions::utilities::current_process_sid;
use windows_permissions::wrappers::GetNamedSecurityInfo;

const CLUSTER: &str = include_str!("cluster.yaml");
const DEFAULT_AGENT: &str = r"\\.\pipe\openssh-ssh-agent";

/// A profile, which is also the working directory.
struct User(PathBuf);

impl Drop for User {
    fn drop(&mut self) {
        localfile::private::remove(&self.0);
    }
}

impl User {
    fn new(config: &str) -> Self {
        // Wine always adds the access list of the parent, so that must be private.
        let parent = std::env::var_os("FLEET").map_or_else(std::env::temp_dir, PathBuf::from);
        let user = Self(parent.join(format!("Zoë Doe {}", rand::random::<u64>())));
        localfile::create_directory(&user.0).unwrap();
        user.write("launchpad.yaml", config);
        user
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), text.replace('\n', "\r\n")).unwrap();
    }

    /// Returns the exit status, and both outputs.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = Command::new(env!("CARGO_BIN_EXE_launchpad"))
            .args(arguments)
            .current_dir(&self.0)
            .env("USERPROFILE", &self.0)
            .env_remove("SSH_AUTH_SOCK")
            .env_remove("KUBECONFIG")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code().unwrap(), printed.unwrap())
    }

    fn succeed(&self, arguments: &[&str]) -> String {
        let (status, printed) = self.run(arguments);
        assert_eq!(status, 0, "{arguments:?}: {printed}");
        printed
    }
}

fn fleet(name: &str) -> PathBuf {
    Path::new(&std::env::var_os("FLEET").unwrap()).join(name)
}

/// Returns the configuration of the fleet, with another line instead of that of its key.
fn fleet_config(key: &str) -> String {
    let text = std::fs::read_to_string(fleet("launchpad.yaml")).unwrap();
    let path = regex::Regex::new("keyPath: .*").unwrap();
    path.replace_all(&text, key).into_owned()
}

fn fleet_user() -> User {
    let user = User::new(&fleet_config(r"keyPath: ~\.ssh\fleet"));
    let key = std::fs::read_to_string(fleet("id_ed25519")).unwrap();
    user.write(r".ssh\fleet", &key);
    user
}

/// Returns whether a file inherits no access, and grants none to other users.
/// Wine derives an access list from the mode of the file, and always adds the system.
fn is_private(path: &Path) -> bool {
    let (kind, part) = (SeObjectType::SE_FILE_OBJECT, SecurityInformation::Dacl);
    let descriptor = GetNamedSecurityInfo(path, kind, part).unwrap();
    let list = descriptor.dacl().unwrap();
    let allowed = [
        current_process_sid().unwrap().to_string(),
        "S-1-5-18".to_owned(),
    ];
    let mut entries = (0..list.len()).map(|index| list.get_ace(index).unwrap());
    entries.all(|entry| {
        !entry.flags().contains(AceFlags::Inherited)
            && allowed.contains(&entry.sid().unwrap().to_string())
    })
}

/// Returns a path and everything below it.
fn tree(path: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(path).into_iter().flatten();
    let below = entries.flat_map(|entry| tree(&entry.unwrap().path()));
    below.chain([path.to_owned()]).collect()
}

#[test]
fn rehearses_an_install() {
    let printed = User::new(CLUSTER).succeed(&["rehearse"]);

    assert!(printed.contains("No errors found"), "{printed}");
}

#[test]
fn refuses_what_needs_unix() {
    let ssh = "ssh: {address: 10.1.0.1, user: ops}";
    for (connection, key) in [
        ("openSSH: {address: 127.0.0.1}", "`openSSH:`"),
        ("localhost: {enabled: true}", "`localhost:`"),
    ] {
        let config = CLUSTER.replace(ssh, connection);
        let (status, printed) = User::new(&config.replace("10.1.0.2", "127.0.0.2")).run(&["apply"]);

        assert_eq!(status, 2, "{printed}");
        assert!(
            printed.contains(key) && printed.contains("WSL"),
            "{printed}"
        );
    }
    let (status, printed) = User::new(CLUSTER).run(&["fleet", "up"]);
    assert_eq!(status, 2, "{printed}");
    assert!(printed.contains("WSL"), "{printed}");
}

#[test]
fn writes_private_files_and_never_replaces_an_input() {
    let user = User::new(&CLUSTER.replace("10.1.0.", "127.0.0."));

    user.succeed(&["init", "--output", "other.yaml"]);
    let (status, printed) = user.run(&["plan", "--out", r".\LAUNCHPAD.yaml"]);

    assert!(!is_private(&user.path("launchpad.yaml")));
    assert!(is_private(&user.path("other.yaml")));
    assert_eq!(status, 2, "{printed}");
}

#[test]
fn hints_are_for_powershell() {
    let user = User::new(&CLUSTER.replace("admin-password", "'${PASSWORD_OF_MKE}'"));
    user.write(r"a b\x.yaml", CLUSTER);

    let (_, unset) = user.run(&["validate"]);
    let warned = user.succeed(&["describe", "config", "--config", r"a b\x.yaml"]);

    assert!(unset.contains("$env:PASSWORD_OF_MKE = "), "{unset}");
    assert!(
        warned.contains(r"validate --config 'a b\x.yaml'"),
        "{warned}"
    );
}

#[test]
#[ignore = "needs a fleet"]
fn installs_backs_up_restores_and_resets_a_cluster() {
    let user = fleet_user();

    let notified = user.succeed(&[
        "apply",
        "--notify",
        r#"echo "ended with %LAUNCHPAD_STATUS%""#,
    ]);
    assert!(notified.contains(r#""ended with 0""#), "{notified}");
    assert!(user.succeed(&["plan"]).contains("Nothing to do"));
    user.succeed(&["backup", "--keep", "1"]);
    // The second backup prunes the first.
    user.succeed(&["backup", "--keep", "1"]);
    let stored = tree(&user.path(r".mirantis-launchpad\cluster\from-windows\backups"));
    let names = stored.iter().filter_map(|it| it.to_str());
    let archives = Vec::from_iter(names.filter(|it| it.ends_with(".tar.gpg")));
    let [backup] = archives[..] else {
        panic!("{stored:#?}")
    };
    user.succeed(&["backup", "verify", backup]);
    // The second download replaces a directory.
    user.succeed(&["client-config"]);
    user.succeed(&["client-config", "--merge"]);
    user.succeed(&["support-bundle"]);
    user.succeed(&["restore", "--yes", backup]);
    user.succeed(&["report"]);
    user.succeed(&["reset", "--force"]);

    assert!(user.run(&["plan"]).1.contains("MKE is not installed"));
    assert!(!user.succeed(&["runs"]).contains("running"));
    let files = [".mirantis-launchpad", ".kube"].map(|name| tree(&user.path(name)));
    let files = files.concat();
    let count = |end: &str| {
        files
            .iter()
            .filter(|it| it.to_string_lossy().ends_with(end))
            .count()
    };
    assert!(count(".key") > 0 && count("key.pem") > 0, "{files:#?}");
    for file in &files {
        assert!(is_private(file), "{file:?}");
    }
}

#[test]
#[ignore = "needs a fleet"]
fn remote_paths_get_no_backslash() {
    let user = fleet_user();
    user.write(r"in\notes.txt", "text\n");

    user.succeed(&["upload", "--role", "manager", r"in\notes.txt", "/tmp/"]);
    user.succeed(&[
        "exec",
        "--role",
        "manager",
        "cp",
        "/tmp/notes.txt",
        "/tmp/at-10:30.txt",
    ]);
    user.succeed(&[
        "download",
        "--role",
        "manager",
        "/tmp/at-10:30.txt",
        r"out\",
    ]);

    let downloaded = std::fs::read_to_string(user.path(r"out\at-10_30.txt"));
    assert_eq!(downloaded.unwrap(), "text\r\n");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a fleet"]
async fn logs_in_with_the_agent_of_windows() {
    let user = User::new(&fleet_config(""));
    let exec = ["exec", "--role", "manager", "id", "-un"];
    let (status, printed) = user.run(&exec);
    assert_ne!(status, 0);
    assert!(printed.contains(DEFAULT_AGENT), "{printed}");

    // This fails if a real agent has the name.
    let first = ServerOptions::new()
        .first_pipe_instance(true)
        .create(DEFAULT_AGENT);
    let clients = futures_util::stream::unfold(first.unwrap(), |pipe| async {
        pipe.connect().await.unwrap();
        Some((
            Ok(pipe),
            ServerOptions::new().create(DEFAULT_AGENT).unwrap(),
        ))
    });
    tokio::spawn(russh::keys::agent::server::serve(Box::pin(clients), ()));
    let key = russh::keys::load_secret_key(fleet("id_ed25519"), None).unwrap();
    let mut agent = AgentClient::connect_named_pipe(DEFAULT_AGENT)
        .await
        .unwrap();
    agent.add_identity(&key, &[]).await.unwrap();

    assert_eq!(user.succeed(&exec).lines().next(), Some("ops"));
}
