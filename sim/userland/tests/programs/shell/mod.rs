//! Tests the shell interpreter, on its own and against this machine's real `sh`.

mod alone;
mod differential;
