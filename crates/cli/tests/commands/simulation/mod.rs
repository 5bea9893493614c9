//! Tests rehearsals and simulated clusters.

mod local_state;
mod pasted_scenarios;
mod saved_facts;
mod swarm;
mod undo_faults;
