//! SSH tests against a real sshd on the loopback interface. They cover bugs in the protocol
//! library, server behaviour, and typical `~/.ssh` setups.
//!
//! | module | contents |
//! |---|---|
//! | `server` | a private sshd and a temporary home directory for the client |
//! | `port` | ports that no other process can take |
//! | `channels` | processes and streams: flow control, lost connections, exit statuses |
//! | `authentication` | certificates, agents, legacy keys, passwords |
//! | `trust` | host certificates, addresses, non-SSH peers |
//! | `connecting` | keys, agents, passphrases, host keys, limits, unresponsive servers |
//! | `bastion` | jump hosts and proxy commands |
//! | `host` | `Host`: commands, banners, timeouts, files |
//! | `attached` | attached commands and terminals |
//! | `openssh` | the same behaviour with the system's `ssh`, and cleanup |

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod attached;
mod authentication;
mod bastion;
mod channels;
mod connecting;
mod host;
mod openssh;
mod port;
mod server;
mod trust;
