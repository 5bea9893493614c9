//! Tests rehearsals and simulated clusters.

mod local_state;
mod saved_facts;
mod undo_faults;
