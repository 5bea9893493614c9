//! Signs authentication requests with a local key or the agent, for plain keys and certificates.

use russh::keys::agent::AgentIdentity;
use russh::keys::signature::Signer as _;
use russh::keys::ssh_encoding::Encode as _;
use russh::keys::ssh_key::private::KeypairData;
use russh::keys::ssh_key::{self, Signature};
use russh::keys::{HashAlg, PrivateKey, PublicKey};

use super::agent::{self, SigningQueue};
use super::offers::Signer;

#[derive(Debug, thiserror::Error)]
pub(super) enum SignError {
    /// The connection was lost.
    #[error("the connection ended")]
    Send(#[from] russh::SendError),
    #[error(
        "the agent refuses to sign with it; it may be locked or restricted, or need a confirmation"
    )]
    Refused,
    #[error("the agent does not sign with it: {0}")]
    Agent(russh::keys::Error),
    /// Signing with the local key failed.
    #[error("it cannot sign: {0}")]
    Key(#[from] ssh_key::Error),
}

/// The key that signs an authentication request.
///
/// A certificate may come from a file while its private key is in the agent, so the signing key is
/// tracked separately from the offered identity.
pub(super) enum SigningKey<'a> {
    Key(&'a PrivateKey),
    Agent {
        identity: &'a AgentIdentity,
        client: &'a mut agent::Client,
        queue: &'a SigningQueue,
    },
}

impl<'a> SigningKey<'a> {
    /// Returns the signing key for a credential, or `None` if the required agent is unavailable.
    pub(super) fn new(
        signer: &'a Signer,
        agent: Option<&'a mut agent::Client>,
        queue: &'a SigningQueue,
    ) -> Option<Self> {
        Some(match signer {
            Signer::Key(key) => Self::Key(key),
            Signer::Agent(identity) => Self::Agent {
                identity,
                client: agent?,
                queue,
            },
        })
    }

    pub(super) fn public_key(&self) -> PublicKey {
        match self {
            Self::Key(key) => key.public_key().clone(),
            Self::Agent { identity, .. } => identity.public_key().into_owned(),
        }
    }
}

impl russh::Signer for SigningKey<'_> {
    type Error = SignError;

    async fn auth_sign(
        &mut self,
        _offered: &AgentIdentity,
        hash: Option<HashAlg>,
        data: Vec<u8>,
    ) -> Result<Vec<u8>, Self::Error> {
        match self {
            Self::Key(key) => Ok(sign(key, hash, data)?),
            Self::Agent {
                identity,
                client,
                queue,
            } => {
                let request = client.sign_request(identity, hash, data);
                let signed = queue.in_turn(request).await;
                signed.map_err(|error| match error {
                    russh::keys::Error::AgentFailure => SignError::Refused,
                    other => SignError::Agent(other),
                })
            }
        }
    }
}

/// Signs `data` and appends the signature, as the protocol requires.
fn sign(key: &PrivateKey, hash: Option<HashAlg>, mut data: Vec<u8>) -> ssh_key::Result<Vec<u8>> {
    let signature: Signature = match key.key_data() {
        KeypairData::Rsa(pair) => (pair, hash).try_sign(&data)?,
        pair => pair.try_sign(&data)?,
    };
    let mut encoded = Vec::new();
    signature.encode(&mut encoded)?;
    encoded.encode(&mut data)?;
    Ok(data)
}
