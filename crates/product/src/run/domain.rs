//! The product-specific types that the phase manager is instantiated with.

/// A swarm and its engines, with or without MKE and MSR.
pub struct ClusterDomain;

/// The hosts in the scope of a phase, with their facts.
pub type Hosts = phase::Hosts<ClusterDomain>;

/// A part of the facts that a step can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aspect {
    /// All facts from the discovery script.
    Everything,
    /// The swarm membership of the node.
    Membership,
    /// All facts, and the health of the MSR replicas as reported by the local replica.
    Health,
    /// Facts that the step polls and updates itself, so no refresh is needed.
    Reported,
}
