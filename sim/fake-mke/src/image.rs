//! Parses, builds and compares image names.

/// A component of MKE. Each has its own image, but all images run the fake MKE.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Component {
    /// Runs on every node and keeps the other components running.
    Agent,
    /// Serves the API of a manager.
    Controller,
    /// Runs on every node; its image tag is the installed MKE version.
    Proxy,
}

/// The components, in the order of the list of images.
pub const COMPONENTS: [Component; 3] = [Component::Agent, Component::Controller, Component::Proxy];

impl Component {
    /// Returns the name of the image, container or service.
    pub fn name(self) -> &'static str {
        match self {
            Self::Agent => "ucp-agent",
            Self::Controller => "ucp-controller",
            Self::Proxy => "ucp-proxy",
        }
    }
}

/// The repository and tag that all images of a release share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    /// The repository without the name, like `mirantis` or `registry.lab:5000/foo`.
    pub repository: String,
    /// The version.
    pub tag: String,
}

impl Release {
    /// Parses an image name such as `docker.io/mirantis/ucp:3.8.8`.
    pub fn of(image: &str) -> Self {
        let image = short(image);
        let (path, last) = match image.rsplit_once('/') {
            Some((path, last)) => (path, last),
            None => ("mirantis", image),
        };
        let tag = last.split_once(':').map_or("latest", |(_, tag)| tag);
        Self {
            repository: path.to_owned(),
            tag: tag.to_owned(),
        }
    }

    /// Returns the image of a component.
    pub fn image(&self, component: Component) -> String {
        self.named(component.name())
    }

    /// Returns `REPOSITORY/NAME:TAG` for an image of this release.
    pub fn named(&self, name: &str) -> String {
        format!("{}/{name}:{}", self.repository, self.tag)
    }

    /// Returns the images of the release.
    pub fn images(&self, with_windows: bool) -> Vec<String> {
        let windows = ["ucp-agent-win", "ucp-dsinfo-win", "ucp-hardware-info-win"];
        let linux = COMPONENTS.iter().map(|component| component.name());
        let windows = windows.into_iter().filter(|_| with_windows);
        linux.chain(windows).map(|name| self.named(name)).collect()
    }
}

/// Normalizes an image name to the form that swarm uses, without the default registry. Also strips the digest.
pub fn short(image: &str) -> &str {
    let image = image.split_once('@').map_or(image, |(name, _)| name);
    let image = image.strip_prefix("docker.io/").unwrap_or(image);
    image.strip_prefix("index.docker.io/").unwrap_or(image)
}

/// Returns whether two names refer to the same image.
pub fn is_same(one: &str, other: &str) -> bool {
    short(one) == short(other)
}
