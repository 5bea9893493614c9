//! Tests the commands that write and check configurations.

mod adoption;
mod init;
mod migrate;
mod unused_keys;
mod validate;
mod values;
