//! Maps MKE releases to Kubernetes versions.

/// Pairs of minor versions of MKE 3 and Kubernetes 1. An unlisted release uses the preceding pair.
const MINORS: &[(u32, u32)] = &[(3, 18), (5, 21), (6, 24), (7, 27), (8, 31), (9, 34)];

/// Returns the Kubernetes minor version of an MKE release, or the newest if `release` cannot be parsed.
pub(super) fn minor(release: &str) -> u32 {
    let of_mke = release.split('.').nth(1).and_then(|text| text.parse().ok());
    let of_mke: u32 = of_mke.unwrap_or(u32::MAX);
    let known = MINORS.iter().rev().find(|(mke, _)| *mke <= of_mke);
    known.unwrap_or(&MINORS[0]).1
}
