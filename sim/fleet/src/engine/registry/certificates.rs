//! The TLS certificates that registries present to real clients. Simulated engines need none.

use std::collections::BTreeMap;
use std::sync::Arc;

use fake_mke::engine::{EngineError, Identity};
use fake_mke::wire;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rustls::ServerConfig;

use super::host_and_port;
use crate::engine::certificate;

/// The name of the CA that signs registry certificates.
const AUTHORITY: &str = "Registries of the fleet";

/// Seeds a separate RNG for certificates, so that connecting to a registry does not affect the
/// fleet's random sequence.
const SEED: u64 = 0x0072_6567_6973_7472;

/// The CA and the TLS configurations of all registries.
#[derive(Debug, Clone, Default)]
pub(crate) struct RegistryTls {
    authority: Option<Identity>,
    /// Additional subject alternative names, by registry domain.
    pub(crate) names: BTreeMap<String, Vec<String>>,
    /// Cached server configurations, by registry domain.
    pub(crate) tls: BTreeMap<String, Arc<ServerConfig>>,
}

impl RegistryTls {
    /// Returns the CA, creating it on first use.
    pub(crate) fn authority(&mut self, seed: u64) -> Result<&Identity, EngineError> {
        if self.authority.is_none() {
            let mut rng = SmallRng::seed_from_u64(seed ^ SEED);
            self.authority = Some(certificate::authority(&mut rng, AUTHORITY)?);
        }
        // The CA exists by now, so the default is never used.
        Ok(self.authority.get_or_insert_default())
    }

    pub(crate) fn tls(
        &mut self,
        domain: &str,
        seed: u64,
    ) -> Result<Arc<ServerConfig>, EngineError> {
        if let Some(tls) = self.tls.get(domain) {
            return Ok(Arc::clone(tls));
        }
        let (host, _) = host_and_port(domain);
        let mut names = vec![host.to_owned()];
        names.extend(self.names.get(domain).into_iter().flatten().cloned());
        let authority = self.authority(seed)?;
        // Mix the domain into the seed, so that each registry gets its own key.
        let turn = domain
            .bytes()
            .fold(seed, |sum, byte| sum.rotate_left(8) ^ u64::from(byte));
        let mut rng = SmallRng::seed_from_u64(turn ^ SEED);
        let identity = certificate::issue(&mut rng, authority, AUTHORITY, host, &names)?;
        let tls = Arc::new(wire::tls_of(&identity).map_err(|text| EngineError::new(500, text))?);
        self.tls.insert(domain.to_owned(), Arc::clone(&tls));
        Ok(tls)
    }
}
