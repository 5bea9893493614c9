//! Tests plans, and `apply --plan`.

mod saved;
mod saved_values;
