//! Tests that secrets reach only the programs that need them.

mod files;
mod leaks;
