//! The parser of the bootstrapper's command line, with the rules of Go's `flag` package.
//!
//! `-flag` and `--flag` are equivalent. A value follows `=` or is the next argument, even if that
//! starts with a dash. A boolean flag takes a value only after `=`. Unknown flags are errors.

use std::collections::BTreeMap;
use std::fmt;

/// How many values a flag takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arity {
    /// None: the flag is boolean.
    Nothing,
    /// One value; the last occurrence wins.
    One,
    /// Any number: the flag can be repeated, and accepts comma-separated lists.
    Many,
}

/// The definition of a flag.
#[derive(Debug, Clone, Copy)]
pub struct Flag {
    /// Its name, without dashes.
    pub name: &'static str,
    /// A short name.
    pub short: Option<&'static str>,
    /// How many values it takes.
    pub arity: Arity,
    /// The environment variable that is read if the flag is absent.
    pub variable: Option<&'static str>,
}

impl Flag {
    /// Defines a boolean flag.
    pub const fn switch(name: &'static str) -> Self {
        Self::of(name, Arity::Nothing)
    }

    /// Defines a flag with one value.
    pub const fn one(name: &'static str) -> Self {
        Self::of(name, Arity::One)
    }

    /// Defines a repeatable flag.
    pub const fn many(name: &'static str) -> Self {
        Self::of(name, Arity::Many)
    }

    const fn of(name: &'static str, arity: Arity) -> Self {
        Self {
            name,
            short: None,
            arity,
            variable: None,
        }
    }

    /// Adds a short name.
    pub const fn short(mut self, short: &'static str) -> Self {
        self.short = Some(short);
        self
    }

    /// Sets the environment variable that is read if the flag is absent.
    pub const fn variable(mut self, variable: &'static str) -> Self {
        self.variable = Some(variable);
        self
    }
}

/// A parse error, with the message of Go's `flag` package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlagError(pub String);

/// The message prefix for an unknown flag.
const UNKNOWN: &str = "flag provided but not defined: -";

impl FlagError {
    /// Returns the unknown flag, if one caused the error.
    pub fn unknown_flag(&self) -> Option<&str> {
        self.0.strip_prefix(UNKNOWN)
    }
}

impl fmt::Display for FlagError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for FlagError {}

/// The flags of one command line; their values are never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Flags(BTreeMap<&'static str, Vec<String>>);

impl fmt::Debug for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl Flags {
    /// Parses the arguments. Absent flags fall back to their environment variables.
    ///
    /// # Errors
    ///
    /// Fails at the first argument that is not a flag in `known`, or lacks its value.
    pub fn parse(
        known: &[Flag],
        arguments: &[String],
        environment: &Environment,
    ) -> Result<Self, FlagError> {
        let mut flags = Self::default();
        let mut rest = arguments.iter();
        while let Some(argument) = rest.next() {
            let (name, value) = split(argument)?;
            let flag = known
                .iter()
                .find(|flag| flag.name == name || flag.short == Some(name))
                .ok_or_else(|| FlagError(format!("{UNKNOWN}{name}")))?;
            let value = match (flag.arity, value) {
                (Arity::Nothing, None) => "true".to_owned(),
                (Arity::Nothing, Some(value)) => truth(name, value)?.to_string(),
                (Arity::One | Arity::Many, Some(value)) => value.to_owned(),
                (Arity::One | Arity::Many, None) => rest
                    .next()
                    .ok_or_else(|| FlagError(format!("flag needs an argument: -{name}")))?
                    .clone(),
            };
            flags.add(flag, value);
        }
        flags.take_environment(known, environment)?;
        Ok(flags)
    }

    fn add(&mut self, flag: &Flag, value: String) {
        let values = self.0.entry(flag.name).or_default();
        if flag.arity != Arity::Many {
            values.clear();
        }
        values.push(value);
    }

    fn take_environment(
        &mut self,
        known: &[Flag],
        environment: &Environment,
    ) -> Result<(), FlagError> {
        for flag in known {
            let value = flag.variable.and_then(|name| environment.value(name));
            if let Some(value) = value.filter(|_| !self.0.contains_key(flag.name)) {
                let value = match flag.arity {
                    Arity::Nothing => truth(flag.name, value)?.to_string(),
                    Arity::One | Arity::Many => value.to_owned(),
                };
                self.add(flag, value);
            }
        }
        Ok(())
    }

    /// Returns the value of a flag.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.last().map(String::as_str)
    }

    /// Returns whether a switch is on, or a flag with a value was given.
    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some_and(|value| value != "false")
    }

    /// Returns all values of a flag, split at commas.
    pub fn list(&self, name: &str) -> Vec<String> {
        let values = self.0.get(name).into_iter().flatten();
        values
            .flat_map(|value| value.split(','))
            .map(|value| value.trim().to_owned())
            .filter(|value| !value.is_empty())
            .collect()
    }
}

/// Splits an argument into the flag name, without dashes, and the value after `=`.
fn split(argument: &str) -> Result<(&str, Option<&str>), FlagError> {
    let Some(name) = argument.strip_prefix('-').filter(|name| !name.is_empty()) else {
        return Err(FlagError("unexpected argument behind the flags".to_owned()));
    };
    let name = name.strip_prefix('-').unwrap_or(name);
    let (name, value) = match name.split_once('=') {
        Some((name, value)) => (name, Some(value)),
        None => (name, None),
    };
    if name.is_empty() || name.starts_with('-') {
        return Err(FlagError(format!("bad flag syntax: {argument}")));
    }
    Ok((name, value))
}

fn truth(name: &str, value: &str) -> Result<bool, FlagError> {
    match value {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err(FlagError(format!(
            "invalid boolean value {value:?} for -{name}: parse error"
        ))),
    }
}

/// The environment of a process; its values are never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<String, String>);

impl Environment {
    /// Returns the value of a variable, unless it is empty.
    pub fn value(&self, name: &str) -> Option<&str> {
        let value = self.0.get(name)?;
        (!value.is_empty()).then_some(value)
    }
}

impl<K: Into<String>, V: Into<String>> FromIterator<(K, V)> for Environment {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(pairs: T) -> Self {
        let pairs = pairs.into_iter();
        Self(
            pairs
                .map(|(key, value)| (key.into(), value.into()))
                .collect(),
        )
    }
}

impl fmt::Debug for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// The fault injection flags; see the crate documentation.
pub(crate) const FAULTS: &[Flag] = &[
    Flag::one("sim-at").variable("UCP_SIM_AT"),
    Flag::one("sim-fail").variable("UCP_SIM_FAIL"),
    Flag::one("sim-exit").variable("UCP_SIM_EXIT"),
    Flag::switch("sim-die").variable("UCP_SIM_DIE"),
    Flag::switch("sim-hold").variable("UCP_SIM_HOLD"),
    Flag::one("sim-slow").variable("UCP_SIM_SLOW"),
    Flag::switch("sim-long-line").variable("UCP_SIM_LONG_LINE"),
    Flag::switch("sim-private-cipher").variable("UCP_SIM_PRIVATE_CIPHER"),
    Flag::one("sim-padding").variable("UCP_SIM_PADDING"),
];
