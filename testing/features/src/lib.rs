//! An empty crate that unifies the features of shared dependencies. See its `Cargo.toml`.
