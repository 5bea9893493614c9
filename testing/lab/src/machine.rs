//! The machine the lab runs on: its apt mirror and its container engine. `.ci/tools.sh` installs its tools.

pub(crate) mod engine;
pub(crate) mod mirror;

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
