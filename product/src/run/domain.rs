//! The types by which the phase manager knows the product.

/// The product: MCR, MKE and MSR.
pub struct MkeDomain;

/// The hosts that take part in a phase, with what is known of them.
pub type Hosts = phase::Hosts<MkeDomain>;

/// A part of the facts that a step can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aspect {
    /// Anything: the whole discovery script.
    Everything,
    /// The node's membership in the swarm.
    Membership,
    /// Everything, and the health of the replicas as the one on this host reports it.
    Health,
    /// Facts that the step reads from the host itself, because it waits for them.
    Reported,
}
