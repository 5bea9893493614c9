//! Tests the logins to hosts, and the commands that only use the connections.

mod check_ssh;
mod exec;
mod sudo_password;
mod tunnel;
mod winrm;
