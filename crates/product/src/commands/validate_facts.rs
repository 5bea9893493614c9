//! Checks the facts against the configuration, for `apply` and `plan`.

use phase::{Check, Finding};

use crate::check_id::CheckId;
use crate::commands::{selection, windows_checks};
use crate::diagnosis::{self, Reader};
use crate::run::{ClusterDomain, Hosts};

pub struct ValidateFacts;

impl Check<ClusterDomain> for ValidateFacts {
    fn id(&self) -> &'static str {
        "validate-facts"
    }

    fn title(&self) -> &'static str {
        "Validate facts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = diagnosis::findings(Reader::Apply, hosts);
        found.extend(selection::findings(hosts));
        if hosts
            .facts()
            .any(|(_, facts)| facts.unused_data().is_some())
        {
            // The cluster seems damaged until a first plan has restarted these engines, which are in
            // no swarm. It changes no other host, and the checks run again after it.
            found.retain(|finding| finding.id == CheckId::ClusterName.as_str());
        }
        found.extend(windows_checks::findings(hosts));
        found
    }
}
