//! The context of the process: its environment variables, its image, and a random seed.

use fake_mke::command::Seed;
use fake_mke::engine::EngineError;
use fake_mke::{Environment, ProcessContext};
use serde_json::Value;

use crate::engine::Engine;

/// Contains the container ID, unless the container was given a host name.
const HOST_NAME: &str = "/etc/hostname";

/// The conventional name of the bootstrapper's container.
const BOOTSTRAPPER: &str = "ucp";

/// Returns the environment variables, skipping those that are not UTF-8.
pub(crate) fn environment() -> Environment {
    variables().collect()
}

/// Returns the environment of an agent. The swarm starts it, so a test case passes its switches as
/// labels of the engine.
pub(crate) async fn agent_environment(engine: &Engine) -> Environment {
    let info = engine.json("/info").await.unwrap_or_default();
    let labels = info["Labels"].as_array().into_iter().flatten();
    let switches = labels.filter_map(|label| label.as_str()?.split_once('='));
    let switches = switches.map(|(name, value)| (name.to_owned(), value.to_owned()));
    switches.chain(variables()).collect()
}

fn variables() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Determines the image of this container, and generates a seed.
///
/// # Errors
///
/// Fails if `UCP_IMAGE` is unset and the engine cannot find this container.
pub(crate) async fn look(
    engine: &Engine,
    environment: Environment,
) -> Result<ProcessContext, EngineError> {
    let image = match environment.value("UCP_IMAGE") {
        Some(image) => image.to_owned(),
        None => own_image(engine).await?,
    };
    Ok(ProcessContext {
        image,
        environment,
        seed: seed()?,
    })
}

async fn own_image(engine: &Engine) -> Result<String, EngineError> {
    let id = std::fs::read_to_string(HOST_NAME).unwrap_or_default();
    let mut last = None;
    for name in [id.trim(), BOOTSTRAPPER] {
        if name.is_empty() {
            continue;
        }
        match engine.json(&format!("/containers/{name}/json")).await {
            Ok(container) => {
                if let Some(image) = container.pointer("/Config/Image").and_then(Value::as_str) {
                    return Ok(image.to_owned());
                }
            }
            Err(refusal) => last = Some(refusal),
        }
    }
    Err(last.unwrap_or_else(|| {
        EngineError::unanswered("the engine does not name the image of this container")
    }))
}

/// Returns a cryptographically random seed.
pub(crate) fn seed() -> Result<Seed, EngineError> {
    let mut seed = [0; 32];
    let random = rustls::crypto::aws_lc_rs::default_provider().secure_random;
    random.fill(&mut seed).map_err(|error| {
        EngineError::unanswered(format!("there are no random bytes: {error:?}"))
    })?;
    Ok(Seed(seed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::MockEngine;

    #[tokio::test]
    async fn image_is_read_from_the_current_container() {
        let fake = MockEngine::start(|request| match request.path.as_str() {
            "/containers/ucp/json" => (
                200,
                r#"{"Config":{"Image":"docker.io/mirantis/ucp:3.8.8"}}"#.into(),
            ),
            _ => (404, r#"{"message":"No such container"}"#.into()),
        });

        let world = look(&fake.engine(), Environment::default()).await.unwrap();

        assert_eq!(world.image, "docker.io/mirantis/ucp:3.8.8");
    }

    #[tokio::test]
    async fn image_is_read_from_the_ucp_image_variable() {
        let environment = [("UCP_IMAGE", "mirantis/ucp-agent:3.8.8")]
            .into_iter()
            .collect();

        let world = look(&Engine::at("/nowhere"), environment).await.unwrap();

        assert_eq!(world.image, "mirantis/ucp-agent:3.8.8");
    }

    #[tokio::test]
    async fn image_lookup_fails_for_an_unknown_container() {
        let fake = MockEngine::start(|_| (404, r#"{"message":"No such container: x"}"#.into()));

        let refusal = look(&fake.engine(), Environment::default())
            .await
            .unwrap_err();

        assert!(refusal.is_missing(), "{refusal}");
    }

    #[test]
    fn seeds_are_unique() {
        assert_ne!(seed().unwrap().0, seed().unwrap().0);
    }
}
