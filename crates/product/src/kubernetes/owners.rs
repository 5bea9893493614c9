//! Reads the desired size of a controller of any kind, such as the custom resource of an operator.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::objects::Owner;
use super::{Kubernetes, KubernetesError, Resources};

/// Records of downtimes store this, so its serialised form must stay readable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnerType {
    api_version: String,
    kind: String,
}

#[derive(Deserialize)]
struct Scale {
    spec: ScaleSpec,
}

#[derive(Deserialize)]
struct ScaleSpec {
    /// The API server omits a zero.
    #[serde(default)]
    replicas: usize,
}

impl OwnerType {
    pub(crate) fn of(owner: &Owner) -> Self {
        Self {
            api_version: owner.api_version.clone(),
            kind: owner.kind.clone(),
        }
    }

    /// Returns the path of its API group.
    fn root(&self) -> String {
        let prefix = if self.api_version.contains('/') {
            "apis"
        } else {
            "api"
        };
        format!("/{prefix}/{}", self.api_version)
    }
}

impl Kubernetes {
    /// Returns the number of pods that the owner `NAMESPACE/NAME` wants: 0 if it was deleted, and `None`
    /// if that is unknown.
    pub(crate) async fn owner_size(
        &self,
        owner: &OwnerType,
        name: &str,
    ) -> Result<Option<usize>, KubernetesError> {
        // The author of a pod chooses these values, and the request has the administrator's rights.
        let mut parts = owner.api_version.split('/').chain(name.split('/'));
        let Some((namespace, name)) = name.split_once('/') else {
            return Ok(None);
        };
        if name.contains('/') || !parts.all(is_plain_name) {
            return Ok(None);
        }
        match self.read_size(owner, namespace, name).await {
            // One broken operator must not make the pods of all other workloads unreadable.
            Err(KubernetesError::Refused { .. } | KubernetesError::Unreadable(_)) => Ok(None),
            result => result,
        }
    }

    async fn read_size(
        &self,
        owner: &OwnerType,
        namespace: &str,
        name: &str,
    ) -> Result<Option<usize>, KubernetesError> {
        let root = owner.root();
        let Resources { resources } = self.get(&root).await?;
        let own = resources
            .iter()
            .filter(|one| one["kind"] == *owner.kind)
            .find_map(|one| {
                let plural = one["name"].as_str().filter(|name| !name.contains('/'))?;
                Some((plural, one["namespaced"].as_bool()?))
            });
        let Some((plural, is_namespaced)) = own else {
            return Ok(None);
        };
        let path = if is_namespaced {
            format!("{root}/namespaces/{namespace}/{plural}/{name}")
        } else {
            format!("{root}/{plural}/{name}")
        };
        let is_deleted = match self.get::<Value>(&path).await {
            // A proxy that does not know the path also answers 404, but does not name the object.
            Err(KubernetesError::Refused { status: 404, said })
                if said.contains(&format!("\"{name}\"")) =>
            {
                true
            }
            object => object?["metadata"]["deletionTimestamp"].is_string(),
        };
        if is_deleted {
            return Ok(Some(0));
        }
        let subresource = format!("{plural}/scale");
        if resources.iter().all(|one| one["name"] != *subresource) {
            return Ok(None);
        }
        let scale: Scale = self.get(&format!("{path}/scale")).await?;
        Ok(Some(scale.spec.replicas))
    }
}

fn is_plain_name(part: &str) -> bool {
    part.starts_with(|first: char| first.is_ascii_alphanumeric())
        && part
            .chars()
            .all(|one| one.is_ascii_alphanumeric() || matches!(one, '-' | '.'))
}
