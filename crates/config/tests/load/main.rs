//! Integration tests for loading documents: accepted input, rejected input and diagnostics.

mod codes;
mod complete;
mod copied;
mod damage;
mod defaults;
mod fake;
mod files;
mod labels;
mod limits;
mod mutations;
mod names;
mod problems;
mod property;
mod reads;
mod secrets;
mod starter;
mod substitution;
mod values;
mod warnings;
mod yaml;
