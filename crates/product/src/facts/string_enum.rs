//! Enums for states that hosts report as strings.

/// Defines an enum that converts from and to the given strings. The first variant is the default.
/// Unknown strings, for example from a newer engine, are kept in `Other`.
macro_rules! string_enum {
    ($(#[$meta:meta])* $name:ident { $first:ident = $default:literal $(, $variant:ident = $word:literal)* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize)]
        #[serde(into = "String")]
        pub enum $name {
            #[default]
            $first,
            $($variant,)*
            Other(String),
        }

        impl From<&str> for $name {
            fn from(word: &str) -> Self {
                match word {
                    $default => Self::$first,
                    $($word => Self::$variant,)*
                    other => Self::Other(other.to_owned()),
                }
            }
        }

        impl From<$name> for String {
            fn from(state: $name) -> Self {
                state.to_string()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(match self {
                    Self::$first => $default,
                    $(Self::$variant => $word,)*
                    Self::Other(word) => word,
                })
            }
        }
    };
}

pub(super) use string_enum;
