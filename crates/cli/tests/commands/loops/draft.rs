//! A configuration that a trial builds and then changes.

use std::collections::BTreeMap;

use fleet::Fleet;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use serde_json::{Value, json};

use crate::site::PASSWORD;
use crate::site::kind::{Kind, PACKAGES, Roles};

/// The DNS name of the load balancer in front of the managers.
pub(crate) const BALANCER: &str = "mke.example.com";

/// The code of a key that does not apply to the kind.
const NOT_FOR_KIND: &str = "LP-C0118";

/// A simulated host. It remains in the fleet after it is removed from the configuration.
#[derive(Clone)]
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) role: &'static str,
}

#[derive(Clone)]
pub(crate) struct Draft {
    pub(crate) rng: SmallRng,
    pub(crate) kind: Kind,
    pub(crate) document: Value,
    /// The local files that the document names.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// All hosts, including those that have been removed from the configuration.
    pub(crate) machines: Vec<Machine>,
    /// The address of the damaged host, if any.
    pub(crate) damaged: Option<String>,
    /// Whether launchpad may refuse the changes even on a healthy cluster.
    pub(crate) may_be_refused: bool,
}

impl Draft {
    /// Generates a random cluster, with its hosts in random order.
    pub(crate) fn new(mut rng: SmallRng, kind: Kind, roles: Roles) -> Self {
        let (managers, workers): (&[usize], &[usize]) = match roles {
            Roles::OneNode => (&[1], &[0]),
            Roles::OnlyManagers => (&[3], &[0]),
            Roles::WithWorkers => (&[1, 2, 3, 3, 3, 3, 3, 5], &[2, 2, 3]),
        };
        let counts = [
            ("manager", managers),
            ("worker", workers),
            ("msr", &[0, 0, 0, 0, 1, 3][..]),
        ];
        let counts = counts.map(|(role, counts)| (role, *counts.choose(&mut rng).unwrap()));
        Self::with(rng, kind, counts)
    }

    /// Returns a cluster with this number of hosts in each role that its kind has, in random order.
    pub(crate) fn with(rng: SmallRng, kind: Kind, counts: [(&'static str, usize); 3]) -> Self {
        let mut document = json!({
            "apiVersion": "launchpad.mirantis.com/mke/v1.6",
            "kind": "mke",
            "metadata": {"name": "trial"},
            "spec": {
                "hosts": [],
                "mcr": {"channel": "stable-25.0"},
                "mke": {
                    "version": "3.8.8",
                    "adminUsername": "admin",
                    "adminPassword": PASSWORD,
                    "installFlags": [format!("--san={BALANCER}")],
                },
            },
        });
        convert(&mut document, kind);
        let mut draft = Self {
            rng,
            kind,
            document,
            files: BTreeMap::new(),
            machines: Vec::new(),
            damaged: None,
            may_be_refused: false,
        };
        for (role, count) in counts {
            if kind.has_mke() || role != "msr" {
                (0..count).for_each(|_| drop(draft.add(role)));
            }
        }
        let hosts = draft.document["spec"]["hosts"].as_array_mut().unwrap();
        hosts.shuffle(&mut draft.rng);
        draft
    }

    /// Returns whether the document still has its kind, and only keys that apply to it.
    pub(crate) fn suits_kind(&self) -> bool {
        let source = config::Source {
            name: "launchpad.yaml".to_owned(),
            text: self.document.to_string().into(),
        };
        let problems = config::load(source, &config::EmptyWorld).err();
        (self.document["kind"] != "swarm") == self.kind.has_mke()
            && self.document["spec"]["mcr"]["channel"].is_string() == self.kind.has_channel()
            && problems.is_none_or(|problems| !problems.to_string().contains(NOT_FOR_KIND))
    }

    pub(crate) fn hosts(&mut self) -> &mut Vec<Value> {
        self.document["spec"]["hosts"].as_array_mut().unwrap()
    }

    /// Returns whether a host is in the configuration.
    pub(crate) fn lists(&self, machine: &Machine) -> bool {
        let mut hosts = self.document["spec"]["hosts"].as_array().unwrap().iter();
        hosts.any(|host| host["ssh"]["address"] == *machine.address)
    }

    pub(crate) fn count(&mut self, role: &str) -> usize {
        self.hosts()
            .iter()
            .filter(|host| host["role"] == role)
            .count()
    }

    /// Adds a bare host at a random position, and returns its address.
    pub(crate) fn add(&mut self, role: &'static str) -> String {
        let number = self.machines.len() + 1;
        let address = format!("10.0.0.{number}");
        self.machines.push(Machine {
            name: format!("{role}{number}"),
            address: address.clone(),
            role,
        });
        if role == "msr" {
            self.msr();
        }
        let count = self.hosts().len();
        let position = self.rng.random_range(0..=count);
        let host = json!({"role": role, "ssh": {"address": address, "user": "ubuntu"}});
        self.hosts().insert(position, host);
        address
    }

    /// Sets a configuration key. Per-host keys are set either on one random host or on all hosts.
    pub(crate) fn set(&mut self, key: &str, value: Value) -> String {
        let (block, name) = key.split_once('.').unwrap();
        let mut description = format!("{key} = {value}");
        match block {
            "document" => self.document[name] = value,
            "metadata" => self.document[block][name] = value,
            "host" if self.rng.random_bool(0.5) => {
                let hosts = self.hosts().iter_mut();
                hosts.for_each(|host| host[name] = value.clone());
            }
            "host" => {
                let position = self.pick();
                let host = &mut self.hosts()[position];
                host[name] = value;
                description += &format!(" on {}", host["ssh"]["address"]);
            }
            "msr" => {
                if self.count("msr") == 0 {
                    description += &format!(" on the new host {}", self.add("msr"));
                }
                self.msr()[name] = value;
            }
            _ => self.document["spec"][block][name] = value,
        }
        description
    }

    /// Returns `spec.msr`, creating it if necessary.
    pub(crate) fn msr(&mut self) -> &mut Value {
        let msr = &mut self.document["spec"]["msr"];
        if msr.is_null() {
            *msr = json!({"version": "2.9.27", "replicaIDs": "sequential"});
        }
        msr
    }

    /// Returns the index of a random host. If a host is damaged, it is chosen half of the time.
    pub(crate) fn pick(&mut self) -> usize {
        let damaged = self.damaged.clone().filter(|_| self.rng.random_bool(0.5));
        let is_damaged = |host: &Value| host["ssh"]["address"].as_str() == damaged.as_deref();
        let count = self.hosts().len();
        let position = self.hosts().iter().position(is_damaged);
        position.unwrap_or_else(|| self.rng.random_range(0..count))
    }

    /// Removes a host from the configuration, and enables `prune`.
    pub(crate) fn prune(&mut self, position: usize) -> Machine {
        self.document["spec"]["cluster"]["prune"] = json!(true);
        self.unlist(position)
    }

    /// Removes a host from the configuration, and adds a placeholder for its node to `remove`.
    pub(crate) fn remove(&mut self, position: usize) -> Machine {
        let machine = self.unlist(position);
        let list = &mut self.document["spec"]["cluster"]["remove"];
        let mut ids = list.as_array().cloned().unwrap_or_default();
        ids.push(json!(placeholder(&machine.name)));
        *list = ids.into();
        machine
    }

    /// Returns the document with the node ids, which exist only after the install.
    pub(crate) fn with_node_ids(&self, fleet: &Fleet) -> Value {
        let mut text = self.document.to_string();
        fleet.world(|world| {
            for (id, node) in world.swarm(0).nodes.iter() {
                text = text.replace(&placeholder(&node.host_name), id);
            }
        });
        serde_json::from_str(&text).unwrap()
    }

    fn unlist(&mut self, position: usize) -> Machine {
        let host = self.hosts().remove(position);
        let mut machines = self.machines.iter();
        let machine = machines.find(|one| host["ssh"]["address"] == *one.address);
        machine.unwrap().clone()
    }
}

/// Gives a document with MKE and a channel another kind.
pub(crate) fn convert(document: &mut Value, kind: Kind) {
    document["kind"] = json!(kind.name());
    let spec = document["spec"].as_object_mut().unwrap();
    if !kind.has_mke() {
        spec.remove("mke");
    }
    if kind == Kind::Packages {
        spec["mcr"] = json!({"packages": PACKAGES});
    } else if !kind.has_channel() {
        spec.remove("mcr");
    }
}

/// Returns a valid node id that stands for the node of a host.
fn placeholder(name: &str) -> String {
    format!("{name:x>25}")
}
