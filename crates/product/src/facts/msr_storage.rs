//! Where MSR keeps its images.

use std::fmt;

use config::Flags;

/// The choices of the vendor's `restore`, which requires one of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MsrStorage {
    /// Local disks, or the object storage in MSR's settings.
    Default,
    /// Contains the URL of the share, if it is known.
    Nfs(Option<String>),
    /// A volume or a directory that the administrator has provided.
    Volume(String),
}

impl MsrStorage {
    /// Returns the storage that `spec.msr.installFlags` selects.
    pub(crate) fn configured(flags: &Flags) -> Self {
        if let Some(url) = flags.value("--nfs-storage-url") {
            return Self::Nfs(Some(url.to_owned()));
        }
        let volume = flags.value("--dtr-storage-volume");
        volume.map_or(Self::Default, |name| Self::Volume(name.to_owned()))
    }

    /// Returns the flag that selects this storage, if its value is known. The value comes from a host
    /// or a file, and a shell expands flags, so it must be plain.
    pub(crate) fn flag(&self) -> Option<String> {
        let flag = match self {
            Self::Default | Self::Nfs(None) => return None,
            Self::Nfs(Some(url)) => format!("--nfs-storage-url={url}"),
            Self::Volume(name) => format!("--dtr-storage-volume={name}"),
        };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "=:/._-".contains(c);
        flag.chars().all(is_plain).then_some(flag)
    }

    /// Returns whether two storages are known to differ.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        // `nfs://nas:/msr/` and `nfs://nas/msr` are the same share.
        let plain = |text: &str| text.trim_end_matches('/').replace(":/", "/");
        match (self, other) {
            (Self::Nfs(Some(one)), Self::Nfs(Some(other)))
            | (Self::Volume(one), Self::Volume(other)) => plain(one) != plain(other),
            (Self::Nfs(_), Self::Nfs(_)) => false,
            _ => self != other,
        }
    }

    /// Returns the text for the manifest of a backup.
    pub(crate) fn record(&self) -> String {
        match self {
            Self::Default => "default".to_owned(),
            Self::Nfs(None) => "nfs".to_owned(),
            Self::Nfs(Some(url)) => url.clone(),
            Self::Volume(name) => format!("volume:{name}"),
        }
    }

    /// Reads the result of [`Self::record`].
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "default" => Self::Default,
            "nfs" => Self::Nfs(None),
            url if url.starts_with("nfs://") => Self::Nfs(Some(url.to_owned())),
            other => Self::Volume(other.strip_prefix("volume:")?.to_owned()),
        })
    }
}

impl fmt::Display for MsrStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("local or object storage"),
            Self::Nfs(None) => f.write_str("NFS storage"),
            Self::Nfs(Some(url)) => write!(f, "the NFS storage `{url}`"),
            Self::Volume(name) => write!(f, "the storage volume `{name}`"),
        }
    }
}
