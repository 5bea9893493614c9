//! Stands in for a CSI driver. The real controllers bind a `ReadWriteOnce` volume, and decide which
//! node gets it.

use serde_json::{Value, json};

use super::control_plane::Client;

const DRIVER: &str = "disk.example.com";
const ATTACHMENTS: &str = "/apis/storage.k8s.io/v1/volumeattachments";

/// The annotation with which a kubelet leaves attachments to the controller.
pub(super) const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";

/// Creates a volume and its claim, both named after the namespace. Returns the `volumes` of a pod.
/// With `node`, no other node can reach the volume.
pub(super) fn create(client: &Client, namespace: &str, node: Option<&str>) -> Value {
    let (metadata, size) = (json!({ "name": namespace }), json!({ "storage": "1Gi" }));
    let mut volume = json!({ "metadata": metadata, "spec": {
        "accessModes": ["ReadWriteOnce"], "capacity": size,
        "csi": { "driver": DRIVER, "volumeHandle": namespace },
    } });
    if let Some(node) = node {
        let term =
            json!({ "matchExpressions": [{ "key": "name", "operator": "In", "values": [node] }] });
        volume["spec"]["nodeAffinity"] = json!({ "required": { "nodeSelectorTerms": [term] } });
    }
    client.expect("POST", "/api/v1/persistentvolumes", &volume);
    let claim = json!({ "metadata": metadata, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": { "requests": size }, "volumeName": namespace,
    } });
    let path = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims");
    client.expect("POST", &path, &claim);
    json!([{ "name": "data", "persistentVolumeClaim": { "claimName": namespace } }])
}

/// Returns whether a pod has no claim, or the controller has given its volume to the pod's node.
pub(super) fn attach(client: &Client, pod: &Value) -> bool {
    let Some(claim) = claim(pod) else {
        return true;
    };
    let all = client.expect("GET", ATTACHMENTS, &Value::Null);
    let own = all["items"].as_array().unwrap().iter().find(|one| {
        one["spec"]["source"]["persistentVolumeName"] == claim
            && one["spec"]["nodeName"] == pod["spec"]["nodeName"]
    });
    own.is_some_and(|own| {
        let name = own["metadata"]["name"].as_str().unwrap();
        let attached = json!({ "status": { "attached": true } });
        client
            .send("PATCH", &format!("{ATTACHMENTS}/{name}/status"), &attached)
            .0
            == 200
    })
}

/// Returns whether the controller has refused to attach the volume of a pod, and one of `pods` still
/// uses it on another node.
pub(super) fn is_refused(client: &Client, pod: &Value, pods: &[Value]) -> bool {
    let holds = |other: &Value| {
        claim(other) == claim(pod)
            && other["status"]["phase"] == "Running"
            && other["spec"]["nodeName"] != pod["spec"]["nodeName"]
    };
    let uid = pod["metadata"]["uid"].as_str().unwrap();
    let path = format!("/api/v1/events?fieldSelector=involvedObject.uid%3D{uid}");
    let events = client.expect("GET", &path, &Value::Null);
    pods.iter().any(holds) && events.to_string().contains("Multi-Attach error")
}

/// Returns whether the scheduler has found no node for a pod with a claim, because of a cordon.
pub(super) fn is_stranded(pod: &Value) -> bool {
    claim(pod).is_some()
        && pod["status"]["conditions"]
            .to_string()
            .contains("were unschedulable")
}

fn claim(pod: &Value) -> Option<&str> {
    pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"].as_str()
}
