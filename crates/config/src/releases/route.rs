//! Orders the upgrades of the engines, MKE and MSR that lead from one set of versions to another.

use crate::releases::compatibility::{Compatibility, Fit, MsrFit};
use crate::releases::version::Version;

/// The versions that a cluster runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    /// The oldest engine. For engines that have yet to be installed, the highest version that the
    /// name of their channel allows.
    pub engine: Version,
    pub mke: Version,
    pub msr: Option<Version>,
}

impl Compatibility {
    /// Returns the versions at which an upgrade has to stop on its way to `to`, without `from` and
    /// `to` themselves. One `apply` leads from each stop to the next: first the engines, then MKE or
    /// MSR. Engines are upgraded as late and as rarely as possible, and never beyond `to`.
    ///
    /// If there is no way, the list ends early, and the checks of the remaining upgrade reject it.
    pub fn stops(&self, from: &Versions, to: &Versions) -> Vec<Versions> {
        let mut stops: Vec<Versions> = Vec::new();
        loop {
            let at = stops.last().unwrap_or(from);
            if self.is_direct(at, to) {
                return stops;
            }
            let (mke, msr) = (self.next_mke(at, to), self.next_msr(at, to));
            // With MSR out of the way, the last upgrade of MKE can bring the final engines.
            let is_last_mke = mke.as_ref().is_none_or(|next| next.mke == to.mke);
            let early_msr = msr
                .clone()
                .filter(|next| is_last_mke && next.engine == at.engine);
            let candidates = [early_msr, mke, msr];
            let mut candidates = candidates.into_iter().flatten();
            match candidates.find(|next| next != to && self.is_direct(at, next)) {
                Some(next) => stops.push(next),
                None => return stops,
            }
        }
    }

    /// Returns whether one `apply` can upgrade from `at` to `to`.
    fn is_direct(&self, at: &Versions, to: &Versions) -> bool {
        let is_untested = |mke, engine| matches!(self.fits(mke, engine), Fit::Untested { .. });
        let needs_mke_first = is_untested(&at.mke, &to.engine)
            && !is_untested(&at.mke, &at.engine)
            && !is_untested(&to.mke, &to.engine);
        let msr = at.msr.as_ref().zip(to.msr.as_ref());
        let needs_msr_first = msr.is_some_and(|(installed, wanted)| {
            let is_too_new = |engine| {
                let fit = self.fits_msr(installed, Some(engine), &to.mke);
                matches!(fit, MsrFit::NewEngine(_))
            };
            wanted.minor() > installed.minor() + 1
                || installed < wanted && is_too_new(&to.engine) && !is_too_new(&at.engine)
        });
        let path = self.path(&at.mke, &to.mke);
        path.is_ok_and(|hops| hops.len() <= 1) && !needs_mke_first && !needs_msr_first
    }

    fn next_mke(&self, at: &Versions, to: &Versions) -> Option<Versions> {
        let hop = self.path(&at.mke, &to.mke).ok()?.into_iter().next()?;
        Some(Versions {
            engine: self.engine_for(hop.engine.as_ref(), at, to),
            mke: hop.version,
            msr: at.msr.clone(),
        })
    }

    fn next_msr(&self, at: &Versions, to: &Versions) -> Option<Versions> {
        let (installed, wanted) = at.msr.as_ref().zip(to.msr.as_ref())?;
        let following = (installed.major(), installed.minor() + 1);
        let next = match wanted.minor() > following.1 {
            true => self.registries.get(&following)?.newest.clone()?,
            false => (installed < wanted).then(|| wanted.clone())?,
        };
        let release = self.registries.get(&(next.major(), next.minor()));
        let least = release.and_then(|release| release.engine.as_ref());
        let engine = self.engine_for(least, at, to);
        let fits = self.fits_msr(&next, Some(&engine), &at.mke) == MsrFit::Yes;
        fits.then(|| Versions {
            engine,
            mke: at.mke.clone(),
            msr: Some(next),
        })
    }

    /// Returns the installed engine if it is at least `least`, or else the oldest line that is.
    fn engine_for(&self, least: Option<&Version>, at: &Versions, to: &Versions) -> Version {
        let Some(least) = least.filter(|least| at.engine < **least) else {
            return at.engine.clone();
        };
        let channels = self.channels.iter().flat_map(|text| Version::parse(text));
        let lines = channels.filter(|version| !version.is_release());
        let lines = lines.filter_map(|line| line_of(&line));
        let line = lines
            .filter(|line| line >= least && *line < to.engine)
            .min();
        line.unwrap_or_else(|| to.engine.clone())
    }
}

/// Returns the highest version that the channel of an engine's minor release allows.
fn line_of(engine: &Version) -> Option<Version> {
    crate::releases::channel::engine_of(&format!("stable-{}.{}", engine.major(), engine.minor()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `ENGINE MKE [MSR]`. An engine without a patch number stands for its channel.
    fn versions(text: &str) -> Versions {
        let mut all = text.split(' ').map(|word| Version::parse(word).unwrap());
        let engine = all.next().unwrap();
        Versions {
            engine: match engine.is_release() {
                true => engine,
                false => line_of(&engine).unwrap(),
            },
            mke: all.next().unwrap(),
            msr: all.next(),
        }
    }

    #[track_caller]
    fn assert_stops(from: &str, to: &str, wanted: &[&str]) {
        let stops = Compatibility::shipped().stops(&versions(from), &versions(to));
        let wanted: Vec<Versions> = wanted.iter().map(|text| versions(text)).collect();
        assert_eq!(stops, wanted, "{from} to {to}");
    }

    #[test]
    fn engines_are_upgraded_only_when_the_next_release_requires_it() {
        assert_stops(
            "20.10.24 3.6.11",
            "25.0 3.9.7",
            &["20.10.24 3.7.25", "23.0 3.8.17"],
        );
    }

    #[test]
    fn msr_is_upgraded_before_the_engines_that_reject_it() {
        assert_stops(
            "20.10.24 3.6.11 2.9.28",
            "29.2 3.9.7 2.10.0",
            &[
                "20.10.24 3.7.25 2.9.28",
                "23.0 3.8.17 2.9.28",
                "23.0 3.8.17 2.10.0",
            ],
        );
        assert_stops(
            "20.10.24 3.7.25 2.9.28",
            "29.2 3.7.25 2.10.0",
            &["23.0 3.7.25 2.10.0"],
        );
    }

    #[test]
    fn order_is_kept_after_the_engines_of_a_hop_were_upgraded() {
        assert_stops(
            "23.0.17 3.7.25 2.9.28",
            "29.2 3.9.7 2.10.0",
            &["23.0.17 3.8.17 2.9.28", "23.0.17 3.8.17 2.10.0"],
        );
    }

    #[test]
    fn mke_is_upgraded_before_engines_that_are_untested_with_it() {
        assert_stops("25.0.14 3.8.8", "29.2 3.8.17", &["25.0.14 3.8.17"]);
    }

    #[test]
    fn no_stop_has_newer_engines_than_the_target() {
        assert_stops("20.10.24 3.7.25", "23.0.5 3.9.7", &["23.0.5 3.8.17"]);
    }

    #[test]
    fn single_upgrades_and_downgrades_have_no_stops() {
        assert_stops("23.0.17 3.8.17 2.9.27", "25.0 3.9.7 2.10.0", &[]);
        assert_stops("25.0.14 3.8.17", "25.0 3.7.25", &[]);
    }
}
