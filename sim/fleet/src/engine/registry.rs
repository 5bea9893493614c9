//! Image registries: their contents, access control and transfer times.
//!
//! | module | holds |
//! |---|---|
//! | `catalogue` | the built-in images |
//! | `distribution` | the registry HTTP API |
//! | `certificates` | the TLS certificates for that API |

mod catalogue;
pub mod certificates;
pub mod distribution;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub use self::catalogue::{image_of_mke, known, small_images};
use super::image::{Image, Layer, Reference};

/// A registry.
#[derive(Debug, Clone, PartialEq)]
pub struct Registry {
    /// Passwords by user name. If empty, no login is required.
    pub users: BTreeMap<String, String>,
    /// The repositories, by path.
    pub repositories: BTreeMap<String, Repository>,
    /// Whether and how it responds.
    pub health: Health,
    /// Its TLS setup.
    pub transport: Transport,
    /// Bytes per second, for each host.
    pub(crate) bandwidth: u64,
    /// The round-trip time of a request.
    pub(crate) round_trip: Duration,
    /// The number of pulls left before the rate limit applies, if there is one.
    pub pulls_left: Option<u32>,
    /// Whether it pretends to hold every image of MKE, whatever its version.
    pub has_all_of_mke: bool,
    /// A limit for the layers of those images, in bytes. Tests set it to keep archives small.
    pub largest_layer: u64,
    /// Set if the registry is self-hosted.
    pub own: Option<SelfHosted>,
    /// The MKE images that were requested over the HTTP API, by repository and tag.
    handed: BTreeMap<(String, String), Arc<Image>>,
}

/// A self-hosted registry. It reports missing images as not found instead of denying access, and its
/// MKE images contain one small program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelfHosted {
    /// The versions of MKE that it holds.
    pub versions: Vec<String>,
    /// The key of the label that holds each image's name.
    pub label: String,
}

/// A repository.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Repository {
    /// Whether only users of the registry see it.
    pub is_private: bool,
    /// Its images, by their tags.
    pub(crate) tags: BTreeMap<String, Arc<Image>>,
}

/// The health of a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Health {
    /// It responds normally.
    #[default]
    Healthy,
    /// It refuses connections.
    Refuses,
    /// Requests time out.
    Silent,
    /// It responds with HTTP 503.
    Broken,
}

/// The TLS setup of a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Transport {
    /// A publicly trusted certificate.
    #[default]
    Public,
    /// A certificate from a private CA, which hosts must be configured to trust.
    PrivateAuthority,
    /// Plain HTTP.
    Plain,
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            users: BTreeMap::new(),
            repositories: BTreeMap::new(),
            health: Health::default(),
            transport: Transport::default(),
            bandwidth: 50_000_000,
            round_trip: Duration::from_millis(60),
            pulls_left: None,
            has_all_of_mke: false,
            largest_layer: u64::MAX,
            own: None,
            handed: BTreeMap::new(),
        }
    }
}

/// Registry credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The user name.
    pub username: String,
    /// The password.
    pub password: String,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Login({})", self.username)
    }
}

/// Whether a host can reach a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reachability {
    /// The registry is reachable.
    Yes,
    /// The connection is refused.
    Refused,
    /// The connection times out.
    Timeout,
    /// The DNS lookup fails.
    NoSuchHost,
}

/// A failed registry request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryError {
    /// The engine's error message.
    pub message: String,
    /// How long the request took to fail.
    pub took: Duration,
}

/// Returns the endpoint that the engine connects to for a registry domain.
pub(crate) fn endpoint(domain: &str) -> &str {
    if domain == "docker.io" {
        "registry-1.docker.io"
    } else {
        domain
    }
}

/// Returns the host and the port of a registry's endpoint.
pub(crate) fn host_and_port(domain: &str) -> (&str, u16) {
    let endpoint = endpoint(domain);
    match endpoint.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().unwrap_or(443)),
        None => (endpoint, 443),
    }
}

/// All registries, by their domain in image references: `docker.io`, `registry.lab:5000`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Registries {
    pub(crate) all: BTreeMap<String, Registry>,
}

/// The client side of a registry request.
#[derive(Debug, Clone, Copy)]
pub struct Caller<'a> {
    /// Whether the registry is in the engine's `insecure-registries`.
    pub is_insecure: bool,
    /// Whether the host can reach the registry.
    pub reach: Reachability,
    /// Whether the host trusts the registry's CA.
    pub trusts: bool,
    /// The credentials, if any.
    pub login: Option<&'a Login>,
}

impl Registries {
    /// Returns the registry for `domain`, creating it if necessary.
    pub fn registry(&mut self, domain: &str) -> &mut Registry {
        self.all.entry(domain.to_owned()).or_default()
    }

    pub(crate) fn get(&self, domain: &str) -> Option<&Registry> {
        self.all.get(domain)
    }

    /// Adds an image under a name like `docker.io/library/alpine:3.19`.
    pub fn add(&mut self, name: &str, image: Image) {
        let Ok(reference) = Reference::parse(name) else {
            return;
        };
        let registry = self.registry(&reference.domain);
        let repository = registry.repositories.entry(reference.path).or_default();
        let tag = reference.tag.unwrap_or_else(|| "latest".to_owned());
        repository.tags.insert(tag, Arc::new(image));
    }

    /// Checks the caller's credentials.
    ///
    /// # Errors
    ///
    /// Returns the engine's error if the connection or the login fails.
    pub(crate) fn check_login(
        &self,
        domain: &str,
        caller: &Caller<'_>,
    ) -> Result<(), RegistryError> {
        let registry = self.connect(domain, caller)?;
        let login = caller.login;
        let is_known = login.is_some_and(|login| {
            registry.users.is_empty()
                || registry.users.get(&login.username) == Some(&login.password)
        });
        if is_known {
            return Ok(());
        }
        // Docker Hub uses a token server; other registries use basic authentication.
        let message = match domain {
            "docker.io" => format!(
                "Get \"https://{}/v2/\": unauthorized: incorrect username or password",
                endpoint(domain)
            ),
            domain => format!(
                "login attempt to https://{domain}/v2/ failed with status: 401 Unauthorized"
            ),
        };
        Err(RegistryError {
            message,
            took: registry.round_trip * 3,
        })
    }

    /// Resolves a reference for a pull, which counts towards the rate limit.
    ///
    /// # Errors
    ///
    /// Returns the engine's error if the lookup fails or the rate limit is reached.
    pub fn manifest(
        &mut self,
        reference: &Reference,
        caller: &Caller<'_>,
    ) -> Result<Arc<Image>, RegistryError> {
        let (image, took) = self.look(reference, caller)?;
        let registry = self.registry(&reference.domain);
        match registry.pulls_left {
            Some(0) => Err(RegistryError {
                message:
                    "toomanyrequests: You have reached your pull rate limit. You may increase \
                          the limit by authenticating and upgrading: \
                          https://www.docker.com/increase-rate-limit"
                        .to_owned(),
                took,
            }),
            left => {
                registry.pulls_left = left.map(|left| left - 1);
                Ok(image)
            }
        }
    }

    /// Resolves a reference without counting a pull. Returns the image and the duration of the request.
    ///
    /// # Errors
    ///
    /// Returns the engine's error if the connection fails, access is denied or the image is missing.
    pub(crate) fn look(
        &self,
        reference: &Reference,
        caller: &Caller<'_>,
    ) -> Result<(Arc<Image>, Duration), RegistryError> {
        let registry = self.connect(&reference.domain, caller)?;
        let took = registry.round_trip * 4;
        let is_user = caller
            .login
            .is_some_and(|login| registry.users.get(&login.username) == Some(&login.password));
        let trouble = |message: String| RegistryError { message, took };
        if caller.login.is_some() && !is_user && !registry.users.is_empty() {
            return Err(trouble(format!(
                "Head \"https://{}/v2/{}/manifests/{}\": unauthorized: incorrect username or \
                 password",
                endpoint(&reference.domain),
                reference.path,
                reference.tag.as_deref().unwrap_or("latest"),
            )));
        }
        let found = registry.find(reference, is_user);
        found.map(|image| (image, took)).map_err(trouble)
    }

    fn connect(&self, domain: &str, caller: &Caller<'_>) -> Result<&Registry, RegistryError> {
        let endpoint = endpoint(domain);
        let (host, port) = host_and_port(domain);
        let get = |why: &str, seconds: f64| RegistryError {
            message: format!("Get \"https://{endpoint}/v2/\": {why}"),
            took: Duration::from_secs_f64(seconds),
        };
        let refused = || {
            get(
                &format!("dial tcp {host}:{port}: connect: connection refused"),
                0.1,
            )
        };
        let silent = || {
            get(
                "net/http: request canceled while waiting for connection (Client.Timeout exceeded \
                 while awaiting headers)",
                15.0,
            )
        };
        match caller.reach {
            Reachability::Yes => {}
            Reachability::Refused => return Err(refused()),
            Reachability::Timeout => return Err(silent()),
            Reachability::NoSuchHost => {
                let why = format!("dial tcp: lookup {host}: no such host");
                return Err(get(&why, 0.2));
            }
        }
        let Some(registry) = self.get(domain) else {
            let why = format!("dial tcp: lookup {host}: no such host");
            return Err(get(&why, 0.2));
        };
        match registry.health {
            Health::Healthy => {}
            Health::Refuses => return Err(refused()),
            Health::Silent => return Err(silent()),
            Health::Broken => {
                return Err(get(
                    "received unexpected HTTP status: 503 Service Unavailable",
                    0.3,
                ));
            }
        }
        let is_insecure = caller.is_insecure || host == "localhost" || host.starts_with("127.");
        match registry.transport {
            Transport::Public => Ok(registry),
            Transport::PrivateAuthority if caller.trusts || is_insecure => Ok(registry),
            Transport::PrivateAuthority => Err(get(
                "tls: failed to verify certificate: x509: certificate signed by unknown authority",
                0.2,
            )),
            Transport::Plain if is_insecure => Ok(registry),
            Transport::Plain => Err(get("http: server gave HTTP response to HTTPS client", 0.2)),
        }
    }
}

impl SelfHosted {
    /// Turns `image` into this registry's variant: one program of 6.3 MB, with no creation time.
    fn image(&self, image: Image, reference: &Reference) -> Image {
        let plain = Reference {
            digest: None,
            ..reference.clone()
        };
        let name = plain.to_string();
        let mut layers = Image::new(&name, "", 6_347, image.behaviour).layers;
        for layer in &mut layers {
            layer.size /= 1000;
            layer.compressed /= 1000;
        }
        Image {
            layers,
            labels: BTreeMap::from([(self.label.clone(), name)]),
            created: Duration::ZERO,
            ..image
        }
        .sealed()
    }
}

impl Registry {
    /// Returns whether a request with this `Authorization` header is accepted.
    pub(crate) fn admits(&self, authorization: Option<&str>) -> bool {
        use base64::Engine as _;
        let admitted = |(user, password): (&String, &String)| {
            let pair = base64::prelude::BASE64_STANDARD.encode(format!("{user}:{password}"));
            authorization.is_some_and(|text| text == format!("Basic {pair}"))
        };
        self.users.is_empty() || self.users.iter().any(admitted)
    }

    fn find(&self, reference: &Reference, is_user: bool) -> Result<Arc<Image>, String> {
        let name = reference.familiar_repository();
        let denied = || {
            format!(
                "pull access denied for {name}, repository does not exist or may require 'docker \
                 login': denied: requested access to the resource is denied"
            )
        };
        let tag = reference.tag.as_deref().unwrap_or("latest");
        let repository = self.repositories.get(&reference.path);
        let is_private = repository.is_some_and(|repository| repository.is_private)
            || !self.users.is_empty() && reference.domain != "docker.io";
        if is_private && !is_user {
            // Docker Hub does not reveal whether the repository exists; other registries do.
            return Err(match reference.domain.as_str() {
                "docker.io" => denied(),
                domain => format!(
                    "Head \"https://{domain}/v2/{}/manifests/{tag}\": no basic auth credentials",
                    reference.path
                ),
            });
        }
        if let Some(repository) = repository {
            let found = match &reference.digest {
                Some(digest) => {
                    let mut images = repository.tags.values();
                    images.find(|image| image.digest == *digest)
                }
                None => repository.tags.get(tag),
            };
            if let Some(image) = found {
                return Ok(Arc::clone(image));
            }
        }
        if let Some(image) = self.mke(reference, tag)
            && reference
                .digest
                .as_ref()
                .is_none_or(|digest| image.digest == *digest)
        {
            return Ok(Arc::new(image));
        }
        match self.own.is_some() || self.repositories.contains_key(&reference.path) {
            true => Err(format!(
                "manifest for {reference} not found: manifest unknown: manifest unknown"
            )),
            false => Err(denied()),
        }
    }

    /// Returns an MKE or MSR image, if the registry has it.
    fn mke(&self, reference: &Reference, tag: &str) -> Option<Image> {
        let mut image = image_of_mke(&reference.path, tag).filter(|_| self.has_all_of_mke)?;
        for layer in &mut image.layers {
            layer.size = layer.size.min(self.largest_layer);
            layer.compressed = layer.compressed.min(self.largest_layer);
        }
        // The vendor publishes MSR 2.10 only in its own registry.
        let is_msr = reference.path.starts_with("mirantis/dtr");
        if reference.domain == "docker.io" && is_msr && tag.starts_with("2.10.") {
            return None;
        }
        let Some(own) = &self.own else {
            return Some(image);
        };
        let has_version = own.versions.iter().any(|version| version == tag);
        has_version.then(|| own.image(image, reference))
    }

    /// Returns the download time of `layers`, with `at_once` parallel downloads.
    pub fn transfer(&self, layers: &[Layer], at_once: usize) -> Duration {
        let bytes: u64 = layers.iter().map(|layer| layer.compressed).sum();
        let rounds = layers.len().div_ceil(at_once.max(1));
        let rounds = u32::try_from(rounds).unwrap_or(u32::MAX);
        Duration::from_secs(1) * u32::try_from(bytes / self.bandwidth.max(1)).unwrap_or(u32::MAX)
            + Duration::from_millis(bytes % self.bandwidth.max(1) * 1000 / self.bandwidth.max(1))
            + self.round_trip * (2 * rounds + 2)
    }
}
