//! Stands in for an operator. The real API server serves its custom resources and their `scale`.

use fake_mke::kubernetes::{Operator, Workload};
use serde_json::{Value, json};

use super::control_plane::{Client, wait_until};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// Returns the path under which the custom resource of a workload is created.
pub(super) fn collection(workload: &Workload) -> String {
    let plural = workload.operator.unwrap().plural();
    format!(
        "/apis/{}/namespaces/{}/{plural}",
        Operator::API_VERSION,
        workload.namespace
    )
}

/// Creates the custom resource of a workload, and its definition if that is missing.
pub(super) fn create(client: &Client, workload: &Workload, template: &Value) {
    let operator = workload.operator.unwrap();
    let scale =
        json!({ "specReplicasPath": ".spec.instances", "statusReplicasPath": ".status.instances" });
    let definition = json!({
        "metadata": { "name": format!("{}.example.com", operator.plural()) },
        "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": { "kind": operator.kind(), "plural": operator.plural() },
            "versions": [{
                "name": "v1", "served": true, "storage": true,
                "schema": { "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } },
                "subresources": { "scale": (operator == Operator::Cluster).then_some(scale) },
            }],
        },
    });
    let (status, body) = client.send("POST", DEFINITIONS, &definition);
    assert!(matches!(status, 201 | 409), "{body}");
    let object = json!({
        "apiVersion": Operator::API_VERSION, "kind": operator.kind(), "metadata": { "name": workload.name },
        "spec": { "instances": workload.replicas, "template": template },
    });
    // The path exists only once the definition is established.
    let request = super::request("POST", &collection(workload), &object);
    wait_until(|| match client.exchange(&request) {
        Ok(answer) if answer.status == 201 => Ok(()),
        other => Err(format!("{other:?}")),
    });
}

/// Creates a missing pod, or deletes a surplus one. Succeeds if neither was necessary.
pub(super) fn reconcile(
    client: &Client,
    workload: &Workload,
    pods: &[Value],
) -> Result<(), String> {
    let path = format!("/api/v1/namespaces/{}/pods", workload.namespace);
    let wanted =
        Vec::from_iter((0..workload.replicas).map(|number| format!("{}-{number}", workload.name)));
    let own = pods
        .iter()
        .filter(|pod| pod["metadata"]["labels"]["app"] == *workload.name);
    let own = Vec::from_iter(own.map(|pod| pod["metadata"]["name"].as_str().unwrap().to_owned()));
    if let Some(name) = own.iter().find(|name| !wanted.contains(name)) {
        client.expect(
            "DELETE",
            &format!("{path}/{name}"),
            &json!({ "gracePeriodSeconds": 0 }),
        );
        return Err(format!("{name} was deleted"));
    }
    let Some(name) = wanted.iter().find(|name| !own.contains(name)) else {
        return Ok(());
    };
    let owner = client.expect(
        "GET",
        &format!("{}/{}", collection(workload), workload.name),
        &Value::Null,
    );
    let mut pod = owner["spec"]["template"].clone();
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["ownerReferences"] = json!([{
        "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": workload.name,
        "uid": owner["metadata"]["uid"], "controller": true,
    }]);
    client.expect("POST", &path, &pod);
    Err(format!("{name} was created"))
}
