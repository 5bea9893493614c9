//! Builds the lab's images, packages and keys. Each is cached under a hash of its inputs (its recipe).

mod apt;
pub(crate) mod archive;
pub(crate) mod base;
pub(crate) mod busybox;
pub(crate) mod debian;
pub(crate) mod fake_mke;
pub(crate) mod host;
pub(crate) mod images;
pub(crate) mod keys;
pub(crate) mod machine;
pub(crate) mod packages;
pub(crate) mod postgres;
pub(crate) mod real_updates;
pub(crate) mod repository;
pub(crate) mod rpm;
pub(crate) mod rpm_host;
pub(crate) mod rpms;
pub(crate) mod services;
pub(crate) mod stand_ins;
pub(crate) mod updates;

pub(crate) use images::{Images, Systems, ensure, ensure_machines};
