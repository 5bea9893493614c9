//! Asks the engine of a Linux host whether a registry has an image, without pulling it.

use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE, Engine as _};
use rig::{Command, Effect};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

use crate::platform::RegistryLogin;
use crate::sources::answers;

/// The script's header documents its arguments and output.
const LOOK_UP: &str = include_str!("../scripts/look_up_images.sh");

/// Errors of a registry that rejects the login, or hides a repository from anonymous clients.
const DENIED: &[&str] = &["unauthorized", "denied", "no basic auth"];

/// Other errors that a pull would have, too.
const PERMANENT: &[&str] = &["manifest unknown", "not found", "dial tcp", "x509:"];

/// An image that the engine could not find.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnavailableImage {
    pub image: String,
    /// The error of the engine.
    pub error: String,
    /// Whether a pull is known to fail. If not, it may succeed with a retry, or with a login that
    /// is stored on the host.
    pub is_certain: bool,
}

/// Looks up images of one registry. [`unavailable_images`] parses the output.
pub fn look_up_images(images: &[String], login: Option<&RegistryLogin>) -> Command {
    let auth = login.map(|login| {
        let password = login.password.expose_secret();
        let fields = json!({ "username": login.username, "password": password });
        BASE64_URL_SAFE.encode(fields.to_string())
    });
    let command = Command::script(LOOK_UP, Effect::Read)
        .args(images.iter().cloned())
        .title("look up images in the registry")
        .timeout(Duration::from_secs(180))
        .docker();
    match auth {
        Some(auth) => command.secret_stdin(auth.into()),
        None => command,
    }
}

/// Returns the images that the output of [`look_up_images`] does not confirm.
pub fn unavailable_images(
    images: &[String],
    login: Option<&RegistryLogin>,
    output: &str,
) -> Vec<UnavailableImage> {
    let answers = answers(output);
    let may_use_own_login = login.is_none() && output.lines().any(|line| line == "own-login");
    let unavailable = images.iter().filter_map(|image| {
        let answer = answers.get(image.as_str()).copied();
        let (status, body) = answer.unwrap_or(("", "no answer"));
        if status == "200" {
            return None;
        }
        let fields: Value = serde_json::from_str(body).unwrap_or_default();
        let message = fields["message"].as_str();
        let has = |parts: &[&str]| {
            message.is_some_and(|message| parts.iter().any(|part| message.contains(part)))
        };
        let error = message.unwrap_or(body).split_whitespace();
        Some(UnavailableImage {
            image: image.clone(),
            error: error.collect::<Vec<_>>().join(" "),
            is_certain: if has(DENIED) {
                !may_use_own_login
            } else {
                has(PERMANENT)
            },
        })
    });
    unavailable.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_a_pull_would_have_are_certain() {
        let denied = "a 401 {\"message\":\"unauthorized: authentication required\"}";
        for (output, is_certain) in [
            ("a 200 {}".to_owned(), None),
            (denied.to_owned(), Some(true)),
            (format!("own-login\n{denied}"), Some(false)),
            (
                "a 404 {\"message\":\"manifest unknown\"}".to_owned(),
                Some(true),
            ),
            (
                "a 500 {\"message\":\"toomanyrequests\"}".to_owned(),
                Some(false),
            ),
            ("a found sh: 1: curl: not".to_owned(), Some(false)),
            (String::new(), Some(false)),
        ] {
            let found = unavailable_images(&["a".to_owned()], None, &output);

            assert_eq!(
                found.first().map(|one| one.is_certain),
                is_certain,
                "{output}"
            );
        }
    }
}
