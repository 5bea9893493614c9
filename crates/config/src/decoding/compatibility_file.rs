//! Parses a compatibility table from YAML and reports all errors in the file at once.

use std::sync::LazyLock;

use jiff::civil::Date;

use crate::decoding::decode::{Context, Fields, Value};
use crate::decoding::world::EmptyWorld;
use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::Diagnostics;
use crate::diagnostics::problem::Problems;
use crate::migration::read::{failed, parsed};
use crate::parsing::encoding;
use crate::parsing::parse::Duplicates;
use crate::releases::compatibility::{Compatibility, Gap, Registry, Release, Tested};
use crate::releases::version::Version;
use crate::schema;
use crate::text::source::Source;

impl Compatibility {
    /// Returns the built-in table.
    #[expect(
        clippy::expect_used,
        reason = "the file is part of the program, and a test reads it"
    )]
    pub fn shipped() -> &'static Self {
        static SHIPPED: LazyLock<Compatibility> = LazyLock::new(|| {
            let source = Source {
                name: "compatibility.yaml".to_owned(),
                text: include_bytes!("../releases/compatibility.yaml").to_vec(),
            };
            read(source).expect("the shipped table is valid")
        });
        &SHIPPED
    }

    /// Merges a user-supplied file into the built-in table. Entries in the file replace the
    /// built-in entries for the same release or engine.
    ///
    /// # Errors
    ///
    /// Returns all problems in the file if it is invalid.
    pub fn load(source: Source) -> Result<Self, Diagnostics> {
        let given = read(source)?;
        let mut all = Self::shipped().clone();
        all.releases.extend(given.releases);
        let is_given = |one: &Tested| given.engines.iter().any(|it| it.engine == one.engine);
        all.engines.retain(|one| !is_given(one));
        all.engines.extend(given.engines);
        all.registries.extend(given.registries);
        all.channels.extend(given.channels);
        Ok(all)
    }
}

fn read(source: Source) -> Result<Compatibility, Diagnostics> {
    let text = encoding::decode(source).map_err(|problem| vec![*problem])?;
    let parsed = parsed(&text, Duplicates::Refused)?;
    let problems = Problems::default();
    parsed
        .problems
        .into_iter()
        .for_each(|problem| problems.add(problem));
    let cx = Context::new(&EmptyWorld, &problems, &[]);
    let found = table(&Value::root(&cx, &parsed.root));
    match found.filter(|_| !problems.has_errors()) {
        Some(found) => Ok(found),
        None => Err(failed(problems, &text, &parsed.root)),
    }
}

fn table(value: &Value<'_>) -> Option<Compatibility> {
    let mut fields = value.fields(&schema::COMPATIBILITY)?;
    let mut items = |key| fields.take(key).map_or_else(Vec::new, |list| list.list());
    let releases = items("mke");
    let (engines, registries) = (items("engines"), items("msr"));
    let channels = fields.take("channels").map(|list| list.texts());
    fields.finish();
    Some(Compatibility {
        releases: releases.iter().filter_map(release).collect(),
        engines: engines.iter().filter_map(tested).collect(),
        registries: registries.iter().filter_map(registry).collect(),
        channels: channels.into_iter().flatten().collect(),
    })
}

fn release(value: &Value<'_>) -> Option<((u64, u64), Release)> {
    let mut fields = value.fields(&schema::RELEASE)?;
    let release = required(
        &mut fields,
        "release",
        "specify a minor release, such as `3.9`",
    );
    let newest = required(&mut fields, "newest", "specify a release, such as `3.9.7`");
    let (engine, from) = (version(&mut fields, "engine"), version(&mut fields, "from"));
    let gap = fields.take("gap").and_then(|value| gap(&value));
    let end_of_life = end_of_life(&mut fields);
    fields.finish();
    let release = release?;
    let release = (release.major(), release.minor());
    let newest = newest?;
    if (newest.major(), newest.minor()) != release {
        let message = format!("{newest} is not a patch of {}.{}", release.0, release.1);
        value.add(value.wrong_key(Code::Version, message));
    }
    Some((
        release,
        Release {
            newest,
            engine,
            from,
            gap,
            end_of_life,
        },
    ))
}

fn registry(value: &Value<'_>) -> Option<((u64, u64), Registry)> {
    let mut fields = value.fields(&schema::REGISTRY)?;
    let release = required(
        &mut fields,
        "release",
        "specify a minor release, such as `2.10`",
    );
    let registry = Registry {
        newest: version(&mut fields, "newest"),
        until: version(&mut fields, "until"),
        engine: version(&mut fields, "engine"),
        mke: version(&mut fields, "mke"),
        end_of_life: end_of_life(&mut fields),
    };
    fields.finish();
    let release = release?;
    Some(((release.major(), release.minor()), registry))
}

fn gap(value: &Value<'_>) -> Option<Gap> {
    let mut fields = value.fields(&schema::GAP)?;
    let from = required(&mut fields, "from", "specify a release, such as `3.4.12`");
    let to = required(&mut fields, "to", "specify a release, such as `3.5.5`");
    fields.finish();
    Some(Gap {
        from: from?,
        to: to?,
    })
}

fn tested(value: &Value<'_>) -> Option<Tested> {
    let mut fields = value.fields(&schema::TESTED)?;
    let engine = required(&mut fields, "engine", "specify a version, such as `29.0.0`");
    let mke = required(&mut fields, "mke", "specify a release, such as `3.8.12`");
    fields.finish();
    Some(Tested {
        engine: engine?,
        mke: mke?,
    })
}

fn end_of_life(fields: &mut Fields<'_>) -> Option<Date> {
    let value = fields.take("endOfLife")?;
    let date = value.text()?.parse().ok();
    if date.is_none() {
        let message = format!("{} is not a date such as `2027-03-24`", value.shown());
        value.error(Code::WrongType, message);
    }
    date
}

fn required(fields: &mut Fields<'_>, key: &'static str, hint: &str) -> Option<Version> {
    parse(&fields.require(key, hint)?)
}

fn version(fields: &mut Fields<'_>, key: &'static str) -> Option<Version> {
    parse(&fields.take(key)?)
}

fn parse(value: &Value<'_>) -> Option<Version> {
    let version = Version::parse(&value.text()?).ok();
    if version.is_none() {
        value.error(Code::Version, format!("{} is not a version", value.shown()));
    }
    version
}
