//! Diagnostic codes such as `LP-C0012`. Each identifies one kind of problem and is never reused.
//!
//! A code consists of a row in the table below and a Markdown page in `explain/`. The page explains
//! the cause and has an invalid and a valid example, in fenced blocks labelled `yaml wrong` and
//! `yaml right`. Most examples are fragments of an otherwise valid document. Complete documents
//! are also labelled `whole`.

mod page;

use std::fmt;

use serde::{Serialize, Serializer};

pub use page::{Example, Page};

use crate::text::shown::nearest;

/// Whether a problem stops the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The configuration cannot be used.
    Error,
    /// The configuration is usable, but may not behave as intended.
    Warning,
}

/// Defines `Code` and its accessors from a single table.
macro_rules! codes {
    ($($number:literal $severity:ident $name:ident $title:literal)*) => {
        /// A kind of problem.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u16)]
        #[expect(clippy::zero_prefixed_literal, reason = "numbers as they are shown")]
        pub enum Code {
            $(#[doc = $title] $name = $number,)*
        }

        impl Code {
            /// All codes, in numerical order.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns a one-line summary of the problem.
            pub fn title(self) -> &'static str {
                match self { $(Self::$name => $title,)* }
            }

            pub fn severity(self) -> Severity {
                match self { $(Self::$name => Severity::$severity,)* }
            }

            /// Returns the page that explains the code.
            pub fn page(self) -> Page {
                Page(match self {
                    $(Self::$name => include_str!(
                        concat!("explain/LP-C", stringify!($number), ".md")
                    ),)*
                })
            }
        }
    };
}

codes! {
    // Reading the file.
    0001 Error TooLarge "the file is too large"
    0002 Error NotText "the file is neither UTF-8 nor UTF-16"
    0003 Error NulByte "the file has a NUL byte"
    0004 Error Empty "the configuration is empty"
    0005 Warning SecondDocument "the file has more than one YAML document"
    0006 Error Unreadable "the file cannot be read"
    // YAML.
    0010 Error Syntax "the text is not valid YAML"
    0011 Error TabIndent "a line is indented with a tab"
    0012 Error UnknownAnchor "an alias refers to an undefined anchor"
    0013 Error AliasInItself "an alias contains itself"
    0014 Error TooDeep "lists and mappings are nested too deeply"
    0015 Error TooManyValues "there are too many values"
    0016 Error AliasesTooLarge "aliases expand to too much text"
    0017 Error Tag "a tag like `!name` is not supported"
    0018 Error KeyNotText "a key is a list or a mapping"
    0019 Error MergeKey "the value of `<<` is not a mapping"
    0020 Error DuplicateKey "a key appears twice in one mapping"
    0021 Error Lookalike "a Unicode character is used in place of YAML punctuation"
    0022 Error Unrendered "the file is an unrendered template, or has extra text around it"
    // Environment variables.
    0025 Error VariableNotSet "an environment variable is not set"
    0026 Error UnclosedBrace "the closing brace of `${` is missing"
    0027 Warning NestedDefault "a default mixes a variable with other text"
    0028 Warning UnknownOperator "an operator in `${…}` is not supported"
    0029 Warning LocalVariable "a value for hosts uses a variable that describes this machine"
    // Document structure.
    0030 Error MissingKey "a key is missing"
    0031 Error EmptyKey "a key has no value"
    0032 Error UnknownKey "a key is unknown"
    0033 Error OlderKey "a key was renamed or moved"
    0034 Error ApiVersion "`apiVersion` is not supported"
    0035 Error Kind "`kind` is unknown"
    0036 Error WrongType "a value is of the wrong type"
    0037 Error Number "a number is out of range, or not a number"
    0038 Error NotAChoice "a value is not one of the allowed words"
    0039 Error ClusterName "the cluster name is not a valid directory name"
    // Hosts.
    0040 Error NoConnection "a host has no connection block"
    0041 Error TwoConnections "a host has two connection blocks"
    0042 Error Address "an address is neither a host name nor an IP address"
    0043 Error UserName "invalid user name"
    0044 Error InterfaceName "invalid interface name"
    0045 Error EmptyHost "a host is empty"
    0046 Error NoManager "no host has the role `manager`"
    0047 Error DuplicateHost "a host is listed twice"
    0048 Error EnvironmentVariable "invalid environment variable for a host"
    0049 Error MsrWithoutSpec "a host has the role `msr`, but `spec.msr` is missing"
    // Referenced files.
    0050 Error HomeDirectory "`~` cannot be expanded"
    0051 Error FileUnreadable "a referenced file cannot be read"
    0052 Error FileNotText "a referenced file is not a text file"
    0053 Error FileTooLarge "a referenced file is too large"
    // Host names.
    0055 Error HostName "invalid host name"
    0056 Error NameTaken "a host name is ambiguous"
    0057 Error WindowsRole "Windows hosts can only be workers"
    // Logins.
    0058 Error ClientCertificate "a client certificate or its key is missing"
    // Products.
    0060 Error Channel "invalid channel"
    0061 Error Version "invalid version"
    0062 Error Url "invalid URL"
    0063 Error Flag "invalid item in a list of flags"
    0064 Error AdminDiffers "conflicting admin credentials"
    0065 Error AdminIsCommand "admin credentials contain a shell command"
    0066 Error AdminWithoutValue "an admin credential flag has no value"
    0067 Error Certificates "a part of the server certificate is missing"
    0068 Error CloudConfig "the cloud provider does not accept a configuration"
    0069 Error ControllerPort "invalid `--controller-port`"
    0070 Error Network "invalid network in a flag"
    0071 Warning NetworkOverlap "the pod network overlaps the swarm address pool"
    0072 Error EngineSetting "the engine cannot run in a swarm with this setting"
    0073 Warning EngineFlag "an engine setting may conflict with a flag in its systemd unit"
    0074 Warning San "a `--san` value is neither a host name nor an IP address"
    // Commands.
    0075 Error NotYet "a feature is not supported by this version of launchpad"
    0076 Error NotSimulated "the configuration cannot be simulated"
    0077 Error NoCredentials "the MKE admin credentials are missing"
    // The engine.
    0078 Warning EngineKey "unknown engine setting"
    0079 Warning Incompatibility "the MKE and engine versions are incompatible"
    // Valid but risky settings.
    0080 Warning EvenManagers "the number of managers is even"
    0081 Warning WithoutEffect "a key has no effect"
    0082 Warning HostKey "`hostKey` is deprecated"
    0083 Warning KeyFileMode "other users can read a private key"
    0084 Warning PlainPassword "the file contains a password"
    0085 Warning ChannelWithoutVersion "the channel does not specify a version"
    0086 Warning Todo "a TODO comment remains"
    0087 Warning ShortVersion "a version is incomplete"
    0088 Warning TypographicDelimiter "a value begins or ends with a typographic quote or space"
    0089 Warning ReplicaIds "unknown `replicaIDs` value; `random` is used"
    // Older API versions.
    0090 Warning LegacyVersion "the configuration uses an older format"
    0091 Warning ChangedMeaning "a setting in an older configuration has changed its meaning"
    0092 Warning IgnoredKey "an unknown key is ignored in an older configuration"
    0093 Warning LegacyDuplicateKey "duplicate key in an older configuration; the last one is used"
    // Server certificates.
    0094 Error WrongKey "a server certificate and its private key cannot be used"
    0095 Warning NoCa "a server certificate has no CA certificate"
    // Package repositories.
    0096 Error Fingerprint "invalid key fingerprint"
    0097 Error Sha256 "invalid SHA-256 checksum"
    // Cloud providers.
    0098 Error BrokenProvider "the cloud provider does not work in this MKE release"
    0099 Warning RemovedProvider "this MKE release may not support the cloud provider"
    // Licenses.
    0100 Warning NoLicense "a license file does not contain a license"
    // Node labels.
    0101 Error Label "invalid host label"
    0102 Error ReservedLabel "a label key is reserved"
    // Releases.
    0103 Warning NewerRelease "the release is newer than any that launchpad knows"
    // Backups.
    0104 Warning RelativeBackups "the backup directory is a relative path"
    0105 Error RemoteBackups "the backup directory is not a local path"
    // Secrets.
    0106 Warning Placeholder "a secret is missing or a placeholder, and is not checked"
    0107 Error Redacted "a value is the mask that `describe config` prints for a secret"
    // Files on hosts.
    0111 Error FileEntry "invalid entry of `files`"
    0112 Error Destination "`dst` is not the absolute path of a file"
    0113 Error RepeatedDestination "two entries of `files` have the same `dst`"
    0114 Error ManagedPath "`dst` is a path that launchpad manages"
    0115 Error UnlikelyMode "an unquoted `perm` gives others more rights than the owner"
    0116 Warning ExecutableSource "an executable `src` has no `perm`"
    0117 Warning NotToml "the MKE settings are not valid TOML"
    0118 Error NotForKind "the setting does not apply to this kind of cluster"
}

/// Maximum numeric distance between an unknown code and a suggested code.
const MAX_SUGGESTION_DISTANCE: u16 = 5;

/// The error returned when parsing an unknown code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown code {}", crate::text::shown::quoted(.text))]
pub struct UnknownCode {
    text: String,
    /// A similar code to suggest.
    pub near: Option<Code>,
}

impl Code {
    /// Parses a code in any common spelling: `LP-C0012`, `LP-C12`, `c0012` or `12`.
    ///
    /// # Errors
    ///
    /// Fails if the code is unknown. The error may suggest a similar code.
    pub fn parse(text: &str) -> Result<Self, UnknownCode> {
        let low = text.trim().to_ascii_lowercase();
        let rest = match low.strip_prefix("lp") {
            Some(rest) => rest.strip_prefix(['-', '_']).unwrap_or(rest),
            None => &low,
        };
        let digits = rest.strip_prefix('c').unwrap_or(rest);
        let is_number = !digits.is_empty() && digits.chars().all(|c| c.is_ascii_digit());
        let number: Option<u16> = digits.parse().ok().filter(|_| is_number);
        let found = Self::ALL.iter().find(|code| Some(code.number()) == number);
        found.copied().ok_or_else(|| UnknownCode {
            text: text.to_owned(),
            near: near(&low, digits),
        })
    }

    fn number(self) -> u16 {
        self as u16
    }
}

/// Suggests a similar code, based on numeric distance, transposed digits or spelling.
fn near(low: &str, digits: &str) -> Option<Code> {
    let names: Vec<String> = Code::ALL.iter().map(ToString::to_string).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    if let Ok(number) = digits.parse::<u16>() {
        let distance = |code: &&Code| code.number().abs_diff(number);
        let neighbour = Code::ALL.iter().min_by_key(distance);
        let neighbour = neighbour.filter(|code| distance(code) <= MAX_SUGGESTION_DISTANCE);
        return neighbour.copied().or_else(|| with_swapped_digits(number));
    }
    let name = nearest(low, &names)?;
    Code::ALL
        .get(names.iter().position(|one| *one == name)?)
        .copied()
}

/// Returns the code that results from swapping two adjacent digits of `number`, if any.
fn with_swapped_digits(number: u16) -> Option<Code> {
    let digits: Vec<char> = format!("{number:04}").chars().collect();
    (1..digits.len()).find_map(|at| {
        let mut digits = digits.clone();
        digits.swap(at - 1, at);
        let number = digits.into_iter().collect::<String>().parse();
        let mut codes = Code::ALL.iter();
        codes.find(|code| number == Ok(code.number())).copied()
    })
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LP-C{:04}", self.number())
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_common_spellings_and_suggests_similar_codes() {
        for text in [
            "LP-C0012", "LP-C12", "c0012", "C12", "lp-c0012", "12", " lpc12 ",
        ] {
            assert_eq!(Code::parse(text), Ok(Code::UnknownAnchor), "{text}");
        }
        for (text, near) in [
            ("LP-C0013x", Some(Code::AliasInItself)),
            ("LP-X0013", Some(Code::AliasInItself)),
            ("LP-C9999", None),
            ("LP-C0009", Some(Code::Syntax)),
            ("LP-C0119", Some(Code::NotForKind)),
            ("LP-C0300", Some(Code::MissingKey)),
            ("LP-C0007", Some(Code::Unreadable)),
            ("-1", None),
            ("", None),
            ("password", None),
        ] {
            assert_eq!(Code::parse(text).unwrap_err().near, near, "{text}");
        }
        for code in Code::ALL {
            assert_eq!(Code::parse(&code.to_string()), Ok(*code));
        }
    }

    #[test]
    fn titles_and_pages_follow_the_format_rules() {
        for code in Code::ALL {
            let title = code.title();
            assert!(!title.ends_with('.') && title.len() < 70, "{code}: {title}");
            let page = code.page().0;
            assert!(page.ends_with('\n') && !page.contains("\n\n\n"), "{code}");
            let is_wide = |line: &&str| line.chars().count() > 124;
            assert_eq!(page.lines().find(is_wide), None, "{code}");
        }
        let numbers: Vec<u16> = Code::ALL.iter().map(|code| code.number()).collect();
        assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
    }
}
