//! The registry HTTP API (OCI distribution specification 1.1), without any I/O.
//!
//! The API is read-only: clients can list and pull, but not push.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::{Registries, Registry, catalogue};
use crate::engine::image::{self, Image, Reference};
use crate::web::{Request, Url};

/// An HTTP request.
#[derive(Debug, Clone, Copy)]
pub struct RegistryRequest<'a> {
    /// Its method.
    pub method: &'a str,
    /// Its path, without a query.
    pub path: &'a str,
    /// Its query; empty if there is none.
    pub query: &'a str,
    /// Its `Authorization` header.
    pub authorization: Option<&'a str>,
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryResponse {
    /// Its status.
    pub status: u16,
    /// Its headers, with lower-case names.
    pub headers: Vec<(&'static str, String)>,
    /// Its body.
    pub body: Vec<u8>,
}

/// The reason why a request fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ErrorCode {
    /// The credentials are missing or wrong.
    Unauthorized,
    /// There is no such repository.
    Name,
    /// It has no such manifest.
    Manifest,
    /// It has no such blob.
    Blob,
    /// The path is unknown.
    Path,
    /// The method is neither `GET` nor `HEAD`.
    ReadOnly,
    /// The rate limit is reached.
    TooMany,
}

impl ErrorCode {
    fn answer(self) -> RegistryResponse {
        let (status, code, message) = match self {
            Self::Unauthorized => (401, "UNAUTHORIZED", "authentication required"),
            Self::Name => (404, "NAME_UNKNOWN", "repository name not known to registry"),
            Self::Manifest => (404, "MANIFEST_UNKNOWN", "manifest unknown"),
            Self::Blob => (404, "BLOB_UNKNOWN", "blob unknown to registry"),
            Self::Path => (404, "NOT_FOUND", "there is nothing under this path"),
            Self::ReadOnly => (405, "UNSUPPORTED", "the operation is unsupported"),
            Self::TooMany => (429, "TOOMANYREQUESTS", "too many requests"),
        };
        // The keys are in the same order as in a real registry's response.
        let body = format!(
            "{{\"errors\":[{{\"code\":\"{code}\",\"message\":\"{message}\",\"detail\":null}}]}}\n"
        );
        let mut answer = RegistryResponse::of("application/json", body.into_bytes());
        answer.status = status;
        if self == Self::Unauthorized {
            let realm = "Basic realm=\"Registry\"".to_owned();
            answer.headers.push(("www-authenticate", realm));
        }
        answer
    }
}

impl RegistryResponse {
    fn of(kind: &str, body: Vec<u8>) -> Self {
        let version = "registry/2.0".to_owned();
        Self {
            status: 200,
            headers: vec![
                ("docker-distribution-api-version", version),
                ("content-type", kind.to_owned()),
            ],
            body,
        }
    }

    fn json(value: &Json) -> Self {
        Self::of("application/json", value.to_string().into_bytes())
    }

    fn with_digest(mut self, digest: &str) -> Self {
        self.headers
            .push(("docker-content-digest", digest.to_owned()));
        self
    }
}

/// Handles a request to the registry for `domain`.
pub fn answer(
    registries: &mut Registries,
    domain: &str,
    question: &RegistryRequest<'_>,
) -> RegistryResponse {
    let answered = match registries.all.get_mut(domain) {
        Some(registry) => respond(registry, domain, question),
        None => Err(ErrorCode::Path),
    };
    answered.unwrap_or_else(ErrorCode::answer)
}

fn respond(
    registry: &mut Registry,
    domain: &str,
    question: &RegistryRequest<'_>,
) -> Result<RegistryResponse, ErrorCode> {
    let is_user = !registry.users.is_empty() && registry.admits(question.authorization);
    let is_hub = domain == "docker.io";
    let is_stranger = !registry.users.is_empty() && !is_user;
    if is_stranger && (!is_hub || question.authorization.is_some()) {
        return Err(ErrorCode::Unauthorized);
    }
    let path = question.path.strip_prefix("/v2/").ok_or(ErrorCode::Path)?;
    if !matches!(question.method, "GET" | "HEAD") {
        return Err(ErrorCode::ReadOnly);
    }
    if path.is_empty() {
        return Ok(RegistryResponse::json(&json!({})));
    }
    if path == "_catalog" {
        let names = registry.names();
        return Ok(listing(question, "repositories", &names, None));
    }
    if let Some(name) = path.strip_suffix("/tags/list") {
        registry.see(name, is_user)?;
        let tags = registry.tags(name);
        return Ok(listing(question, "tags", &tags, Some(name)));
    }
    if let Some((name, wanted)) = path.rsplit_once("/manifests/") {
        registry.see(name, is_user)?;
        return registry.manifest_of(domain, name, wanted, is_user, question.method == "GET");
    }
    if let Some((name, digest)) = path.rsplit_once("/blobs/") {
        registry.see(name, is_user)?;
        return registry.blob(name, digest);
    }
    Err(ErrorCode::Path)
}

/// Returns a list, paginated by the query parameters `n` and `last`.
fn listing(
    question: &RegistryRequest<'_>,
    key: &str,
    all: &BTreeSet<String>,
    name: Option<&str>,
) -> RegistryResponse {
    let pairs = question
        .query
        .split('&')
        .filter_map(|one| one.split_once('='));
    let given: BTreeMap<&str, &str> = pairs.collect();
    let last = given.get("last").copied().unwrap_or_default();
    let most = given.get("n").and_then(|count| count.parse().ok());
    let after: Vec<&String> = all.iter().filter(|one| one.as_str() > last).collect();
    let part = &after[..after.len().min(most.unwrap_or(usize::MAX))];
    let mut value = json!({ key: part });
    if let Some(name) = name {
        value["name"] = json!(name);
    }
    let mut answer = RegistryResponse::json(&value);
    if let (Some(most), Some(next)) = (most, part.last().filter(|_| part.len() < after.len())) {
        let path = question.path;
        let link = format!("<{path}?last={next}&n={most}>; rel=\"next\"");
        answer.headers.push(("link", link));
    }
    answer
}

impl Registry {
    /// Checks that a repository exists and that the client may read it. The real Docker Hub does not reveal
    /// whether an inaccessible repository exists.
    fn see(&self, name: &str, is_user: bool) -> Result<(), ErrorCode> {
        match self.repositories.get(name) {
            Some(repository) if repository.is_private && !is_user => Err(ErrorCode::Unauthorized),
            Some(_) => Ok(()),
            None if self.has_all_of_mke && catalogue::is_of_mke(name) => Ok(()),
            None => Err(ErrorCode::Name),
        }
    }

    fn names(&self) -> BTreeSet<String> {
        let handed = self.handed.keys().map(|(name, _)| name);
        self.repositories.keys().chain(handed).cloned().collect()
    }

    /// Returns the tags of a repository, including those of the MKE images generated so far.
    fn tags(&self, name: &str) -> BTreeSet<String> {
        let known = self.repositories.get(name).into_iter();
        let known = known.flat_map(|one| one.tags.keys());
        let own = self.own.iter().filter(|_| catalogue::is_of_mke(name));
        let own = own.flat_map(|own| &own.versions);
        let handed = self.handed.keys().filter(|(of, _)| of == name);
        let handed = handed.map(|(_, tag)| tag);
        known.chain(own).chain(handed).cloned().collect()
    }

    fn manifest_of(
        &mut self,
        domain: &str,
        name: &str,
        wanted: &str,
        is_user: bool,
        is_pull: bool,
    ) -> Result<RegistryResponse, ErrorCode> {
        let handed = self.images(name).find(|image| image.digest == wanted);
        let image = match handed {
            Some(image) => Arc::clone(image),
            None if wanted.contains(':') => return Err(ErrorCode::Manifest),
            None => {
                let reference = Reference {
                    domain: domain.to_owned(),
                    path: name.to_owned(),
                    tag: Some(wanted.to_owned()),
                    digest: None,
                };
                let found = self.find(&reference, is_user);
                let image = found.map_err(|_words_of_an_engine| ErrorCode::Manifest)?;
                self.hand(name, wanted, &image);
                image
            }
        };
        if is_pull && let Some(left) = &mut self.pulls_left {
            *left = left.checked_sub(1).ok_or(ErrorCode::TooMany)?;
        }
        let manifest = image::manifest(&image);
        Ok(RegistryResponse::of(image::MANIFEST, manifest).with_digest(&image.digest))
    }

    /// Remembers an image that was generated on demand, so that it can be found by digest.
    fn hand(&mut self, name: &str, tag: &str, image: &Arc<Image>) {
        let is_kept = self.repositories.get(name);
        if is_kept.is_none_or(|repository| !repository.tags.contains_key(tag)) {
            let key = (name.to_owned(), tag.to_owned());
            self.handed.insert(key, Arc::clone(image));
        }
    }

    fn images(&self, name: &str) -> impl Iterator<Item = &Arc<Image>> {
        let kept = self.repositories.get(name).into_iter();
        let kept = kept.flat_map(|repository| repository.tags.values());
        let handed = self.handed.iter().filter(move |((of, _), _)| of == name);
        kept.chain(handed.map(|(_, image)| image))
    }

    fn blob(&self, name: &str, digest: &str) -> Result<RegistryResponse, ErrorCode> {
        let bytes = self.images(name).find_map(|image| {
            if image.id == digest {
                return Some(image::config(image));
            }
            let mut layers = image.layers.iter();
            let layer = layers.find(|layer| layer.digest == digest)?;
            Some(image::layer(&layer.text))
        });
        let bytes = bytes.ok_or(ErrorCode::Blob)?;
        Ok(RegistryResponse::of("application/octet-stream", bytes).with_digest(digest))
    }
}

impl Registries {
    /// Handles a request from a simulated host. Returns the status and the body.
    pub(crate) fn respond(
        &mut self,
        domain: &str,
        url: &Url,
        request: &Request<'_>,
    ) -> (u16, Vec<u8>) {
        let (path, query) = url.path.split_once('?').unwrap_or((&url.path, ""));
        let question = RegistryRequest {
            method: request.method,
            path,
            query,
            authorization: request.authorization,
        };
        let answer = answer(self, domain, &question);
        (answer.status, answer.body)
    }
}
