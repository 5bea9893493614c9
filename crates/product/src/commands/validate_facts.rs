//! Checks the facts against the configuration, for `apply` and `plan`.

use phase::{Check, Finding};

use crate::commands::{selection, windows_checks};
use crate::diagnosis::{self, Reader};
use crate::run::{Hosts, MkeDomain};

pub struct ValidateFacts;

impl Check<MkeDomain> for ValidateFacts {
    fn id(&self) -> &'static str {
        "validate-facts"
    }

    fn title(&self) -> &'static str {
        "Validate facts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = diagnosis::findings(Reader::Apply, hosts);
        found.extend(selection::findings(hosts));
        found.extend(windows_checks::findings(hosts));
        found
    }
}
