//! Commands that copy images between hosts, using the hosts' OpenSSH and one-time keys.

use rig::protocol::ssh::OneTimeKey;
use rig::{Command, Effect};
use secrecy::{ExposeSecret as _, SecretString};

/// Arguments: address, images.
const SERVE: &str = include_str!("scripts/serve_images.sh");

/// Arguments: address, port.
const COPY: &str = include_str!("scripts/copy_images.sh");

/// Serves images on `address` until stdin closes. The caller writes [`server_input`] to stdin, then
/// one candidate port per line until [`ServerEvent::read`] returns [`ServerEvent::Listens`].
pub fn serve(address: &str, images: &[String]) -> Command {
    Command::script(SERVE, Effect::Change)
        .arg(address)
        .args(images.iter().cloned())
        .elevated()
        .title("serve images to another host")
}

/// Returns the initial stdin for [`serve`], which contains the one-time keys.
pub fn server_input(server: &OneTimeKey, copier: &OneTimeKey) -> SecretString {
    let private = server.private().expose_secret();
    format!("{}\n{}\n\n", copier.public(), private.trim_end()).into()
}

/// Loads the images that another host serves into the local engine.
pub fn copy(address: &str, port: u16, server: &OneTimeKey, copier: &OneTimeKey) -> Command {
    let private = copier.private().expose_secret();
    let keys = format!("{}\n{private}", server.public());
    Command::script(COPY, Effect::Change)
        .args([address, &port.to_string()])
        .secret_stdin(keys.into())
        .elevated()
        .title("copy images from another host")
}

/// Returns whether an image name is safe to insert into the sshd configuration.
pub fn is_plain(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._:/@-".contains(letter);
    name.starts_with(|first: char| first.is_ascii_alphanumeric()) && name.chars().all(is_plain)
}

/// A startup message of sshd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerEvent {
    /// The server is listening on this port.
    Listens(u16),
    /// The server cannot bind the requested port.
    CannotListen,
}

impl ServerEvent {
    /// Parses a line of output. Returns `None` for unrelated lines.
    pub fn read(line: &str) -> Option<Self> {
        let line = line.trim_end();
        // Two servers that start at the same time can both bind a port. Only the first can listen.
        if line == "Cannot bind any address." || line.starts_with("listen on [") {
            return Some(Self::CannotListen);
        }
        let rest = line.strip_prefix("Server listening on ")?;
        let (_, port) = rest.strip_suffix('.')?.rsplit_once(" port ")?;
        Some(Self::Listens(port.parse().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_sshd_startup_messages() {
        // Recorded with OpenSSH 9.2.
        for (line, said) in [
            (
                "Server listening on 10.0.0.11 port 7946.\r",
                Some(ServerEvent::Listens(7946)),
            ),
            (
                "Server listening on fd00::1 port 12376.",
                Some(ServerEvent::Listens(12376)),
            ),
            (
                "Bind to port 7946 on 10.0.0.11 failed: Address already in use.",
                None,
            ),
            (
                "Cannot bind any address.\r",
                Some(ServerEvent::CannotListen),
            ),
            (
                "listen on [10.0.0.11]:12376: Address already in use",
                Some(ServerEvent::CannotListen),
            ),
            ("Received signal 15; terminating.", None),
        ] {
            assert_eq!(ServerEvent::read(line), said, "{line}");
        }
    }

    #[test]
    fn rejects_image_names_with_special_characters() {
        for name in [
            "mirantis/ucp:3.8.8",
            "registry.example.net:5000/a_b/c-d@sha256:12",
        ] {
            assert!(is_plain(name), "{name}");
        }
        for name in ["", "-o", "a b", "a;b", "a$b", "a\nb", "ä"] {
            assert!(!is_plain(name), "{name}");
        }
    }

    #[test]
    fn private_keys_are_passed_only_on_stdin() {
        let (server, copier) = (OneTimeKey::new().unwrap(), OneTimeKey::new().unwrap());

        let shown = format!("{:?}", copy("10.0.0.11", 7946, &server, &copier));

        assert!(!shown.contains("PRIVATE KEY"), "{shown}");
        let input = server_input(&server, &copier);
        assert!(input.expose_secret().starts_with("ecdsa-sha2-nistp256 "));
        assert!(
            input
                .expose_secret()
                .ends_with("-----END OPENSSH PRIVATE KEY-----\n\n")
        );
    }
}
