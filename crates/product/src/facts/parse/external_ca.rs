//! Finds the CA that MKE has registered with the swarm. Its uninstaller leaves that setting.

use serde_json::Value;

use crate::facts::parse::part::Part;

/// MKE serves the CA of the cluster on this port and path of each manager.
const MKE_CA: &str = ":12381/api/v1/cfssl/sign";

/// Returns the first URL of that CA in the answers of the engine.
pub(super) fn of_mke(engine: &Part) -> Option<String> {
    let info = engine
        .lines
        .iter()
        .find(|line| line.contains("\"ExternalCAs\""))?;
    let info: Value = serde_json::from_str(info).ok()?;
    let all = info.pointer("/Swarm/Cluster/Spec/CAConfig/ExternalCAs")?;
    let mut urls = all.as_array()?.iter().filter_map(|ca| ca["URL"].as_str());
    urls.find(|url| url.ends_with(MKE_CA)).map(str::to_owned)
}
