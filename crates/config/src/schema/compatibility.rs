//! Schema of the `--compatibility` file: MKE and MSR releases and their requirements.

use super::{Block, Kind, key};

/// The top level of the file.
pub(crate) static COMPATIBILITY: Block = Block {
    name: "compatibility",
    title: "Compatibility",
    about: "Supported upgrade paths and compatible releases.",
    keys: &[
        key("mke", Kind::Many(&RELEASE), "minor releases of MKE"),
        key(
            "engines",
            Kind::Many(&TESTED),
            "engines that were tested late",
        ),
        key("msr", Kind::Many(&REGISTRY), "minor releases of MSR"),
        key(
            "channels",
            Kind::Texts,
            "channel versions that have packages",
        ),
    ],
    former: &[],
};

/// An entry in the `mke` list.
pub(crate) static RELEASE: Block = Block {
    name: "release",
    title: "A minor release of MKE",
    about: "What an upgrade to this release needs.",
    keys: &[
        key("release", Kind::Version, "the release").required(),
        key("newest", Kind::Version, "its newest known patch").required(),
        key("engine", Kind::Version, "the oldest engine that it runs on"),
        key(
            "from",
            Kind::Version,
            "the oldest patch of the previous release that can be upgraded to it",
        ),
        key("endOfLife", Kind::Text, "the day on which its support ends"),
        key(
            "gap",
            Kind::One(&GAP),
            "patches between which there is no upgrade",
        ),
    ],
    former: &[],
};

/// An entry in the `msr` list.
pub(crate) static REGISTRY: Block = Block {
    name: "msr-release",
    title: "A minor release of MSR",
    about: "What this release runs on.",
    keys: &[
        key("release", Kind::Version, "the release").required(),
        key("newest", Kind::Version, "its newest known patch"),
        key(
            "until",
            Kind::Version,
            "the first engine that refuses its installer",
        ),
        key("engine", Kind::Version, "the oldest engine that it runs on"),
        key("mke", Kind::Version, "the oldest MKE that it runs on"),
        key("endOfLife", Kind::Text, "the day on which its support ends"),
    ],
    former: &[],
};

/// The `gap` block of an `mke` entry.
pub(crate) static GAP: Block = Block {
    name: "gap",
    title: "Patches between which there is no upgrade",
    about: "Patches of the previous release that have newer components than patches of this one.",
    keys: &[
        key(
            "from",
            Kind::Version,
            "the oldest affected patch of the previous release",
        )
        .required(),
        key(
            "to",
            Kind::Version,
            "the newest affected patch of this release",
        )
        .required(),
    ],
    former: &[],
};

/// An entry in the `engines` list.
pub(crate) static TESTED: Block = Block {
    name: "tested-engine",
    title: "An engine that was tested late",
    about: "The first MKE release that was tested with an engine.",
    keys: &[
        key("engine", Kind::Version, "the first version of the engine").required(),
        key(
            "mke",
            Kind::Version,
            "the first MKE release that was tested with it",
        )
        .required(),
    ],
    former: &[],
};
