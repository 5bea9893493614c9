//! MKE upgrade paths, and compatibility between MKE, MSR and engine versions.
//!
//! The data comes from the built-in `compatibility.yaml`, and a user-supplied file can override
//! parts of it. An unlisted release may still exist: only the vendor's repositories and registries
//! are authoritative.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use jiff::civil::Date;

use crate::releases::channel::version_in;
use crate::releases::version::Version;

/// The compatibility table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compatibility {
    /// Minor releases of MKE.
    pub(crate) releases: BTreeMap<(u64, u64), Release>,
    /// Minimum MKE releases that each engine version was tested with.
    pub(crate) engines: Vec<Tested>,
    /// Minor releases of MSR.
    pub(crate) registries: BTreeMap<(u64, u64), Registry>,
    /// The version suffixes of channels that have packages.
    pub(crate) channels: BTreeSet<String>,
}

/// A minor release of MKE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Release {
    /// The newest known patch release.
    pub(crate) newest: Version,
    /// The oldest engine that the installer accepts, if known.
    pub(crate) engine: Option<Version>,
    /// The oldest patch of the previous minor release to upgrade from. `None` allows any patch.
    pub(crate) from: Option<Version>,
    pub(crate) gap: Option<Gap>,
    pub(crate) end_of_life: Option<Date>,
}

/// An unsupported upgrade range: versions at or above `from` cannot upgrade to `to` or below.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(crate) from: Version,
    pub(crate) to: Version,
}

/// The first MKE release that was tested with `engine` and newer engines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tested {
    pub(crate) engine: Version,
    pub(crate) mke: Version,
}

/// A minor release of MSR.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Registry {
    /// The newest known patch release, if upgrades pass through this release.
    pub(crate) newest: Option<Version>,
    /// The first engine version on which the MSR installer no longer runs, if any.
    pub(crate) until: Option<Version>,
    /// The oldest supported engine, if known.
    pub(crate) engine: Option<Version>,
    /// The oldest supported MKE release, if known.
    pub(crate) mke: Option<Version>,
    pub(crate) end_of_life: Option<Date>,
}

/// The compatibility of an MSR release with an engine and an MKE release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MsrFit {
    /// There is no known incompatibility.
    Yes,
    /// The engine is too new for the MSR installer. It must be older than this version.
    NewEngine(Version),
    /// The engine must be at least this version.
    OldEngine(Version),
    /// MKE must be at least this version.
    OldMke(Version),
}

/// One step of an MKE upgrade path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hop {
    /// The target release of this step.
    pub version: Version,
    /// The oldest engine that this release supports, if known. Engines are upgraded before MKE.
    pub engine: Option<Version>,
}

impl fmt::Display for Hop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.engine {
            Some(engine) => write!(f, "{} (MCR {engine} or newer)", self.version),
            None => write!(f, "{}", self.version),
        }
    }
}

/// The reason why there is no upgrade path between two MKE releases.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoPath {
    /// The target is older than the installed release.
    #[error("MKE cannot be downgraded from {from} to {to}")]
    Older { from: Version, to: Version },
    /// The target has a different major version, which is effectively a different product.
    #[error(
        "moving to MKE {to} from MKE {from} is a migration, which requires the separate tool \
         `mkectl`"
    )]
    OtherMajor { from: Version, to: Version },
    /// The target ships older components than the installed release.
    #[error("MKE {from} cannot be upgraded to {to}, which has older components")]
    OldComponents {
        from: Version,
        to: Version,
        /// The newest known patch of the target's minor release.
        newest: Version,
    },
    /// An intermediate release is missing from the table.
    #[error(
        "MKE {from} cannot be upgraded to {to} in one step, and the releases in between are not known"
    )]
    Unknown { from: Version, to: Version },
}

impl NoPath {
    /// The hint for any request for MKE 4.
    pub const MKE4_HINT: &'static str = "to move to MKE 4, see docs/mke4.md in the manual";

    /// Returns the recommended action.
    pub fn hint(&self) -> String {
        match self {
            Self::Older { from, to } => format!(
                "set `spec.mke.version: {from}`. To return to {to}, `restore` a backup of that release"
            ),
            Self::OtherMajor { .. } => Self::MKE4_HINT.to_owned(),
            Self::OldComponents { newest, .. } => format!("set `spec.mke.version: {newest}`"),
            Self::Unknown { .. } => {
                "upgrade one minor release at a time, or describe the releases with `--compatibility FILE`"
                    .to_owned()
            }
        }
    }
}

/// The compatibility of an MKE release with an engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fit {
    /// There is no known incompatibility.
    Yes,
    /// The vendor has tested the engine only with later MKE releases.
    Untested {
        /// The first MKE release that was tested with the engine.
        since: Version,
    },
    /// The installer rejects the engine as too old.
    Refused {
        /// The oldest engine that the installer accepts.
        least: Version,
    },
}

impl Compatibility {
    /// Returns the ordered upgrade steps between two MKE releases, or no steps if they are equal.
    ///
    /// Intermediate steps use the newest known patch of each minor release, because an early patch
    /// can have older components than a late patch of the previous minor release.
    ///
    /// # Errors
    ///
    /// Fails if there is no upgrade path.
    pub fn path(&self, from: &Version, to: &Version) -> Result<Vec<Hop>, NoPath> {
        let ends = || (from.clone(), to.clone());
        if to.major() != from.major() {
            let (from, to) = ends();
            return Err(NoPath::OtherMajor { from, to });
        }
        if to < from {
            let (from, to) = ends();
            return Err(NoPath::Older { from, to });
        }
        let mut hops = Vec::new();
        let mut at = from.clone();
        while at != *to {
            let Some(next) = self.next(&at, to) else {
                let (from, to) = ends();
                return Err(match self.release(&to) {
                    Some(Release {
                        newest,
                        gap: Some(_),
                        ..
                    }) if *newest > to => {
                        let newest = newest.clone();
                        NoPath::OldComponents { from, to, newest }
                    }
                    _ => NoPath::Unknown { from, to },
                });
            };
            hops.push(Hop {
                engine: self.oldest_engine(&next),
                version: next.clone(),
            });
            at = next;
        }
        Ok(hops)
    }

    /// Checks an MKE release against an engine version.
    pub fn fits(&self, mke: &Version, engine: &Version) -> Fit {
        // `25.0.12m1` and `25.0.12-1` are builds of 25.0.12.
        let engine = engine.release();
        if let Some(least) = self.oldest_engine(mke).filter(|least| engine < *least) {
            return Fit::Refused { least };
        }
        let tested = self.engines.iter().filter(|one| engine >= one.engine);
        match tested
            .map(|one| &one.mke)
            .filter(|since| mke < *since)
            .max()
        {
            Some(since) => Fit::Untested {
                since: since.clone(),
            },
            None => Fit::Yes,
        }
    }

    /// Checks an MSR release against an MKE release and, if given, an engine version.
    pub fn fits_msr(&self, msr: &Version, engine: Option<&Version>, mke: &Version) -> MsrFit {
        let Some(release) = own_or_newest(&self.registries, msr) else {
            return MsrFit::Yes;
        };
        let engine = engine.map(Version::release);
        let is_new = |until: &&Version| engine.as_ref().is_some_and(|engine| engine >= *until);
        let is_old = |least: &&Version| engine.as_ref().is_some_and(|engine| engine < *least);
        if let Some(until) = release.until.as_ref().filter(is_new) {
            MsrFit::NewEngine(until.clone())
        } else if let Some(least) = release.engine.as_ref().filter(is_old) {
            MsrFit::OldEngine(least.clone())
        } else if let Some(least) = release.mke.as_ref().filter(|least| mke < least) {
            MsrFit::OldMke(least.clone())
        } else {
            MsrFit::Yes
        }
    }

    /// Removes all end-of-life dates, which do not matter for a release that an upgrade passes through.
    pub fn forget_end_of_life(&mut self) {
        let of_mke = self.releases.values_mut().map(|one| &mut one.end_of_life);
        let of_msr = self.registries.values_mut().map(|one| &mut one.end_of_life);
        of_mke.chain(of_msr).for_each(|date| *date = None);
    }

    /// Returns the end of life of a release of MKE as `YYYY-MM-DD`, if the vendor has published it.
    pub fn end_of_life(&self, mke: &Version) -> Option<String> {
        Some(
            self.releases
                .get(&(mke.major(), mke.minor()))?
                .end_of_life?
                .to_string(),
        )
    }

    /// Like [`Self::end_of_life`], for a release of MSR.
    pub fn msr_end_of_life(&self, msr: &Version) -> Option<String> {
        let release = self.registries.get(&(msr.major(), msr.minor()))?;
        Some(release.end_of_life?.to_string())
    }

    /// Describes those of the given releases that are past their end of life at `now`, which is the
    /// time since the Unix epoch.
    pub fn ended(&self, mke: &Version, msr: Option<&Version>, now: Duration) -> Vec<String> {
        let today = Date::constant(1970, 1, 1).saturating_add(now);
        let of_mke = self
            .releases
            .iter()
            .map(|(key, one)| (*key, one.end_of_life));
        let of_msr = self
            .registries
            .iter()
            .map(|(key, one)| (*key, one.end_of_life));
        let msr = msr.and_then(|msr| ended("MSR", msr, of_msr, today));
        ended("MKE", mke, of_mke, today)
            .into_iter()
            .chain(msr)
            .collect()
    }

    /// Returns whether a release of MKE is known to exist.
    pub(crate) fn knows_mke(&self, version: &Version) -> bool {
        let release = self.release(version);
        version.prerelease().is_none() && release.is_some_and(|release| *version <= release.newest)
    }

    /// Returns whether an MSR version belongs to a known minor release.
    pub(crate) fn knows_msr(&self, version: &Version) -> bool {
        let release = (version.major(), version.minor());
        self.registries.contains_key(&release)
    }

    /// Returns whether channels with this version suffix are known to have packages.
    pub fn knows_channel(&self, version: &str) -> bool {
        self.channels.contains(version)
    }

    /// Suggests the closest known channel if `channel` is not known to have packages.
    pub fn known_channel_like(&self, channel: &str) -> Option<String> {
        let wanted = version_in(channel)?;
        if self.knows_channel(wanted) {
            return None;
        }
        let wanted = Version::parse(wanted).ok()?;
        let mut known: Vec<Version> = self.channels.iter().flat_map(|text| text.parse()).collect();
        known.sort();
        let is_same_line =
            |one: &&Version| (one.major(), one.minor()) == (wanted.major(), wanted.minor());
        let of_line = known.iter().rfind(is_same_line);
        let next = known
            .iter()
            .find(|one| one.major() == wanted.major() && **one > wanted);
        let before = known.iter().rfind(|one| **one <= wanted);
        let nearest = of_line.or(next).or(before).or(known.first())?;
        Some(channel.replacen(version_in(channel)?, nearest.as_str(), 1))
    }

    /// Returns the newest known release of MKE, as `3.9`, if `version` is of a later minor release.
    pub(crate) fn mke_before(&self, version: &Version) -> Option<String> {
        inherited(&self.releases, version).map(|((major, minor), _)| format!("{major}.{minor}"))
    }

    /// Like [`Self::mke_before`], for MSR.
    pub(crate) fn msr_before(&self, version: &Version) -> Option<String> {
        inherited(&self.registries, version).map(|((major, minor), _)| format!("{major}.{minor}"))
    }

    /// Like [`Self::mke_before`], for the major version of an engine.
    pub(crate) fn engine_before(&self, version: &Version) -> Option<String> {
        let known = self.channels.iter().flat_map(|text| Version::parse(text));
        let newest = known.map(|known| known.major()).max()?;
        (version.major() > newest).then(|| newest.to_string())
    }

    fn oldest_engine(&self, mke: &Version) -> Option<Version> {
        own_or_newest(&self.releases, mke)?.engine.clone()
    }

    fn release(&self, version: &Version) -> Option<&Release> {
        self.releases.get(&(version.major(), version.minor()))
    }

    /// Returns the next release on the upgrade path from `at` to `to`.
    fn next(&self, at: &Version, to: &Version) -> Option<Version> {
        if self.can_follow(at, to) {
            return Some(to.clone());
        }
        let newest = |minor| Some(&self.releases.get(&(at.major(), minor))?.newest);
        let next = newest(at.minor() + 1).filter(|_| at.minor() + 1 < to.minor());
        let next = next.filter(|next| self.can_follow(at, next));
        next.or_else(|| newest(at.minor()).filter(|patch| *patch > at))
            .cloned()
    }

    /// Returns whether `from` can be upgraded directly to the newer release `to`.
    fn can_follow(&self, from: &Version, to: &Version) -> bool {
        if from.minor() == to.minor() {
            return true;
        }
        let release = self.release(to);
        let least = release.and_then(|release| release.from.as_ref());
        let gap = release.and_then(|release| release.gap.as_ref());
        to.minor() == from.minor() + 1
            && least.is_none_or(|least| from >= least)
            && gap.is_none_or(|gap| *from < gap.from || *to > gap.to)
    }
}

/// Returns the newest row of the major version, if `version` is of a later minor release.
fn inherited<'t, T>(
    table: &'t BTreeMap<(u64, u64), T>,
    version: &Version,
) -> Option<(&'t (u64, u64), &'t T)> {
    let newest = table
        .iter()
        .rfind(|((major, _), _)| *major == version.major());
    newest.filter(|((_, minor), _)| *minor < version.minor())
}

/// Returns the row of a release. One that is newer than the table has the rules of the newest row.
fn own_or_newest<'t, T>(table: &'t BTreeMap<(u64, u64), T>, version: &Version) -> Option<&'t T> {
    let own = table.get(&(version.major(), version.minor()));
    own.or_else(|| Some(inherited(table, version)?.1))
}

/// Describes a release that is past its own end of life, or past that of a newer release.
fn ended(
    product: &str,
    version: &Version,
    dates: impl Iterator<Item = ((u64, u64), Option<Date>)>,
    today: Date,
) -> Option<String> {
    let own @ (major, minor) = (version.major(), version.minor());
    let mut dates = dates.filter_map(|(release, date)| Some((release, date?)));
    let (release, date) = dates.find(|(release, date)| *release >= own && *date <= today)?;
    let when = if release == own { "on" } else { "before" };
    Some(format!(
        "{product} {major}.{minor} reached its end of life {when} {date}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnostics::diagnostic::Diagnostics;
    use crate::text::source::Source;

    fn version(text: &str) -> Version {
        Version::parse(text).unwrap()
    }

    /// Formats the upgrade path, or the error if there is no path.
    fn path(from: &str, to: &str) -> String {
        let found = Compatibility::shipped().path(&version(from), &version(to));
        match found {
            Ok(hops) => hops
                .iter()
                .map(Hop::to_string)
                .collect::<Vec<_>>()
                .join(", "),
            Err(error) => error.to_string(),
        }
    }

    fn load(text: &str) -> Result<Compatibility, Diagnostics> {
        Compatibility::load(Source {
            name: "mine.yaml".to_owned(),
            text: text.as_bytes().to_vec(),
        })
    }

    #[test]
    fn suggests_the_closest_known_channel() {
        let shipped = Compatibility::shipped();
        for (channel, near) in [
            ("stable-25.0.99", Some("stable-25.0.18")),
            ("stable-25.0.1/fips", Some("stable-25.0.18/fips")),
            ("stable-29.1", Some("stable-29.2")),
            ("stable-1", Some("stable-20.10")),
            ("stable-25.0", None),
            ("stable", None),
        ] {
            assert_eq!(
                shipped.known_channel_like(channel).as_deref(),
                near,
                "{channel}"
            );
        }
    }

    #[test]
    fn upgrade_path_skips_patches_but_not_minor_releases() {
        for (from, to, wanted) in [
            ("3.8.8", "3.8.8", ""),
            ("3.8.1", "3.8.12", "3.8.12 (MCR 23.0.1 or newer)"),
            ("3.7.1", "3.8.8", "3.8.8 (MCR 23.0.1 or newer)"),
            (
                "3.7.1",
                "3.9.7",
                "3.8.17 (MCR 23.0.1 or newer), 3.9.7 (MCR 25.0.12 or newer)",
            ),
            (
                "3.3.2",
                "3.6.0",
                "3.4.15, 3.5.12, 3.6.0 (MCR 20.10.0 or newer)",
            ),
        ] {
            assert_eq!(path(from, to), wanted, "{from} to {to}");
        }
    }

    #[test]
    fn upgrade_to_mke_3_9_requires_at_least_3_8_11() {
        assert_eq!(
            path("3.8.10", "3.9.2"),
            "3.8.17 (MCR 23.0.1 or newer), 3.9.2 (MCR 25.0.12 or newer)"
        );
        assert_eq!(path("3.8.11", "3.9.2"), "3.9.2 (MCR 25.0.12 or newer)");
    }

    #[test]
    fn rejects_downgrades_and_unsupported_upgrades() {
        for (from, to, wanted) in [
            ("3.8.8", "3.8.7", "downgraded"),
            ("3.8.8", "3.7.12", "downgraded"),
            ("3.9.7", "4.2.0", "mkectl"),
            ("3.4.12", "3.5.5", "older components"),
            ("3.9.7", "3.11.0", "not known"),
        ] {
            let message = path(from, to);
            assert!(message.contains(wanted), "{from} to {to}: {message}");
        }
        assert_eq!(path("3.4.11", "3.5.5"), "3.5.5");
    }

    #[test]
    fn classifies_engines_as_too_old_untested_or_compatible() {
        let fits = |mke, engine| Compatibility::shipped().fits(&version(mke), &version(engine));
        let refused = |least| Fit::Refused {
            least: version(least),
        };

        assert_eq!(fits("3.9.7", "25.0.11"), refused("25.0.12"));
        assert_eq!(fits("3.9.7", "25.0.12m1"), Fit::Yes);
        assert_eq!(fits("3.8.8", "20.10.24"), refused("23.0.1"));
        assert_eq!(fits("3.4.1", "19.3.13"), Fit::Yes);
        let since = version("3.8.12");
        assert_eq!(fits("3.8.11", "29.2.1"), Fit::Untested { since });
        assert_eq!(fits("3.8.12", "29.2.1"), Fit::Yes);
    }

    #[test]
    fn a_user_file_overrides_only_the_listed_entries() {
        let text = "mke:\n- {release: 3.10, newest: 3.10.2, engine: 29.2.0, from: 3.9.7}\n\
                    engines:\n- {engine: 29.0.0, mke: 3.8.0}\n";

        let mine = load(text).unwrap();

        let hops = mine.path(&version("3.8.12"), &version("3.10.1")).unwrap();
        let hops: Vec<String> = hops.iter().map(Hop::to_string).collect();
        assert_eq!(
            hops,
            [
                "3.9.7 (MCR 25.0.12 or newer)",
                "3.10.1 (MCR 29.2.0 or newer)"
            ]
        );
        assert_eq!(mine.fits(&version("3.8.1"), &version("29.2.1")), Fit::Yes);
    }

    #[test]
    fn file_errors_include_line_numbers() {
        let text =
            "mke:\n- {release: 3.10, newest: soon}\n- {release: 3.9, newest: 3.8.1, form: 3.8.1}\n";

        let message = load(text).unwrap_err().to_string();

        for part in [
            "mine.yaml:2:",
            "`soon` is not a version",
            "mine.yaml:3:",
            "3.8.1 is not a patch of 3.9",
            "`form`",
        ] {
            assert!(message.contains(part), "{part}: {message}");
        }
    }
}
