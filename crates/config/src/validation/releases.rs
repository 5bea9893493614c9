//! Checks that the configured MKE, MSR and MCR releases are known and compatible.

use std::time::Duration;

use crate::model::config::Config;
use crate::model::mcr::{Channel, Mcr};
use crate::model::mke::Mke;
use crate::model::msr::Msr;
use crate::parsing::flags::Flags;
use crate::releases::channel::{engine_of, version_in};
use crate::releases::compatibility::{Compatibility, Fit, MsrFit};
use crate::releases::version::Version;

/// An incompatibility between the configured releases.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incompatibility {
    /// A phrase that describes the incompatibility.
    pub message: String,
    /// A suggested fix.
    pub hint: String,
    /// Whether the installer rejects the combination. If `false`, it is merely untested.
    pub is_refused: bool,
}

/// Checks MKE against the channel's engine version, if the channel name includes a version.
pub(crate) fn incompatibility(
    compatibility: &Compatibility,
    mke: &Mke,
    mcr: &Channel,
) -> Option<Incompatibility> {
    let (version, channel) = (&mke.version, &mcr.name);
    if version.major() != 3 || mcr.keeps_engine {
        return None;
    }
    let engine = engine_of(channel)?;
    match compatibility.fits(version, &engine) {
        Fit::Refused { least } if !mke.install_flags.is_on(Flags::FORCE_MINIMUMS) => {
            Some(Incompatibility {
                message: format!(
                    "MKE {version} needs MCR {least} or newer, but the channel `{channel}` has an \
                 older one"
                ),
                hint: format!(
                    "set `spec.mcr.channel: stable-{}.{}`",
                    least.major(),
                    least.minor()
                ),
                is_refused: true,
            })
        }
        Fit::Untested { since } => Some(Incompatibility {
            message: format!(
                "MKE {version} is not known to run on MCR {}, which the channel `{channel}` has",
                engine.major()
            ),
            hint: format!(
                "set `spec.mcr.channel: stable-25.0`, or `spec.mke.version` to {since} or newer"
            ),
            is_refused: false,
        }),
        Fit::Refused { .. } | Fit::Yes => None,
    }
}

/// Checks MSR against the configured MKE and engine versions.
pub(crate) fn misfit_of_msr(
    compatibility: &Compatibility,
    msr: &Msr,
    mke: &Mke,
    mcr: &Channel,
) -> Option<Incompatibility> {
    let engine = engine_of(&mcr.name).filter(|_| !mcr.keeps_engine);
    let (version, channel) = (&msr.version, &mcr.name);
    let (message, hint) = match compatibility.fits_msr(version, engine.as_ref(), &mke.version) {
        MsrFit::Yes => return None,
        MsrFit::NewEngine(until) => (
            format!(
                "MSR {version} does not run on MCR {}, which the channel `{channel}` has",
                until.major()
            ),
            "set `spec.msr.version` to a newer release, or a channel with older engines".to_owned(),
        ),
        MsrFit::OldEngine(least) => (
            format!(
                "MSR {version} needs MCR {least} or newer, but the channel `{channel}` has an \
                 older one"
            ),
            format!(
                "set `spec.mcr.channel: stable-{}.{}`",
                least.major(),
                least.minor()
            ),
        ),
        MsrFit::OldMke(least) => (
            format!("MSR {version} needs MKE {least} or newer"),
            format!("set `spec.mke.version` to {least} or newer"),
        ),
    };
    Some(Incompatibility {
        message,
        hint,
        is_refused: true,
    })
}

/// Returns the key and a message for each configured release that is newer than the table.
pub(crate) fn newer_than_known(
    compatibility: &Compatibility,
    mke: &Mke,
    mcr: &Channel,
    msr: Option<&Msr>,
) -> Vec<(&'static str, String)> {
    let message = |product: &str, wanted: &dyn std::fmt::Display, known: String| {
        format!(
            "{product} {wanted} is newer than the releases that launchpad knows; the rules of {product} {known} apply"
        )
    };
    let of_mke = compatibility.mke_before(&mke.version);
    let of_mke = of_mke.map(|known| ("spec.mke.version", message("MKE", &mke.version, known)));
    let engine = engine_of(&mcr.name).filter(|_| !mcr.keeps_engine);
    let of_engine = engine.and_then(|engine| {
        let known = compatibility.engine_before(&engine)?;
        Some(("spec.mcr.channel", message("MCR", &engine.major(), known)))
    });
    let of_msr = msr.and_then(|msr| {
        let known = compatibility.msr_before(&msr.version)?;
        Some(("spec.msr.version", message("MSR", &msr.version, known)))
    });
    [of_mke, of_engine, of_msr].into_iter().flatten().collect()
}

impl Mcr {
    /// Returns the highest engine version that the channel name allows. If the name has no patch
    /// number (`25.0`), the result sorts after every real patch release.
    pub fn newest_engine(&self) -> Option<Version> {
        engine_of(&self.channel()?.name)
    }
}

impl Config {
    /// Returns the known incompatibility between MKE and the channel's engines, if any.
    pub fn incompatibility(&self, compatibility: &Compatibility) -> Option<Incompatibility> {
        incompatibility(compatibility, self.mke.as_ref()?, self.mcr.channel()?)
    }

    /// Returns the known incompatibility of MSR with MKE or the channel's engines, if any.
    pub fn msr_incompatibility(&self, compatibility: &Compatibility) -> Option<Incompatibility> {
        let msr = self.msr.as_ref()?;
        misfit_of_msr(compatibility, msr, self.mke.as_ref()?, self.mcr.channel()?)
    }

    /// Describes the configured releases that are past their end of life at `now`, which is the time
    /// since the Unix epoch.
    pub fn ended_releases(&self, compatibility: &Compatibility, now: Duration) -> Vec<String> {
        let msr = self.msr.as_ref().map(|msr| &msr.version);
        let mke = self.mke.iter();
        mke.flat_map(|mke| compatibility.ended(&mke.version, msr, now))
            .collect()
    }

    /// Returns the configured releases that are missing from the compatibility data.
    pub fn unknown_releases(&self, compatibility: &Compatibility) -> Vec<String> {
        let mke = self.mke.as_ref().map(|mke| &mke.version);
        let mke = mke.filter(|version| !compatibility.knows_mke(version));
        let mke = mke.map(|version| format!("MKE {version}"));
        let is_listed = |name: &str| match version_in(name) {
            Some(version) => compatibility.knows_channel(version),
            None => ["stable", "test"].contains(&name),
        };
        let mcr = self
            .mcr
            .channel()
            .filter(|channel| !is_listed(&channel.name));
        let mcr = mcr.map(|channel| format!("the channel `{}` of MCR", channel.name));
        let msr = self.msr.as_ref().map(|msr| &msr.version);
        let msr = msr.filter(|version| !compatibility.knows_msr(version));
        let msr = msr.map(|version| format!("MSR {version}"));
        mke.into_iter().chain(mcr).chain(msr).collect()
    }
}
