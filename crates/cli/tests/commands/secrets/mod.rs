//! Tests that secrets reach only the programs that need them.

mod commands;
mod files;
mod leaks;
