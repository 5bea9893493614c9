//! The algorithms offered to a server: the defaults, as modified by ssh_config.

use std::borrow::Cow;

use russh::keys::{Algorithm, EcdsaCurve, HashAlg};
use russh::{Preferred, cipher, kex, mac};

use super::config::AlgorithmLists;
use super::pattern;

/// Suffix of certificate algorithm names.
const CERTIFICATE: &str = "-cert-v01@openssh.com";
/// RSA with SHA-1 signatures. Disabled unless explicitly enabled.
const RSA_SHA1: &str = "ssh-rsa";

/// The algorithms for one host, in order of preference.
#[derive(Debug, Clone)]
pub(super) struct Algorithms {
    key_exchanges: Vec<kex::Name>,
    ciphers: Vec<cipher::Name>,
    macs: Vec<mac::Name>,
    host_keys: Vec<Algorithm>,
    host_certificates: Vec<Algorithm>,
    /// Whether host key algorithms may be reordered to prefer the types in known_hosts.
    is_order_free: bool,
    /// The public key algorithms allowed for user authentication.
    public_keys: Vec<String>,
}

impl Algorithms {
    /// Applies the ssh_config lists to the defaults.
    pub(super) fn choose(lists: &AlgorithmLists) -> Result<Self, String> {
        let host_keys = list(
            "HostKeyAlgorithms",
            &lists.host_keys,
            default_keys(),
            all_keys(),
        )?;
        let (certificates, plain): (Vec<_>, Vec<_>) = host_keys
            .into_iter()
            .partition(|name| name.ends_with(CERTIFICATE));
        let starts = lists.host_keys.as_deref().and_then(|it| it.chars().next());
        Ok(Self {
            key_exchanges: names("KexAlgorithms", &lists.key_exchanges, &key_exchanges())?,
            ciphers: names("Ciphers", &lists.ciphers, &ciphers())?,
            macs: names("MACs", &lists.macs, &macs())?,
            host_keys: plain.iter().filter_map(|name| key(name)).collect(),
            host_certificates: certificates.iter().filter_map(|name| key(name)).collect(),
            is_order_free: matches!(starts, None | Some('+' | '-')),
            public_keys: list(
                "PubkeyAcceptedAlgorithms",
                &lists.public_keys,
                default_keys(),
                all_keys(),
            )?,
        })
    }

    /// Returns the algorithms to offer, preferring the key types already recorded for the host.
    pub(super) fn preferred(&self, known: &KnownKinds) -> Preferred {
        let mut exchanges = self.key_exchanges.clone();
        exchanges.extend([
            kex::EXTENSION_SUPPORT_AS_CLIENT,
            kex::EXTENSION_OPENSSH_STRICT_KEX_AS_CLIENT,
        ]);
        let certificates = if known.has_authority {
            self.host_certificates.clone()
        } else {
            Vec::new()
        };
        Preferred {
            kex: Cow::Owned(exchanges),
            key: Cow::Owned(self.host_keys(known)),
            host_key_certificates: Cow::Owned(certificates),
            cipher: Cow::Owned(self.ciphers.clone()),
            mac: Cow::Owned(self.macs.clone()),
            compression: Preferred::DEFAULT.compression,
        }
    }

    fn host_keys(&self, known: &KnownKinds) -> Vec<Algorithm> {
        if !self.is_order_free {
            return self.host_keys.clone();
        }
        let is_preferred = |algorithm: &Algorithm| {
            // Go's SSH library negotiates ECDSA, then RSA, then Ed25519, whichever type is
            // recorded. The Go Launchpad would take an entry of another type for a changed key.
            if known.is_first_use {
                return matches!(algorithm, Algorithm::Ecdsa { .. } | Algorithm::Rsa { .. });
            }
            known.kinds.iter().any(|kind| kind == kind_of(algorithm))
        };
        let all = self.host_keys.iter().cloned();
        let (mut first, rest): (Vec<_>, Vec<_>) = all.partition(is_preferred);
        first.extend(rest);
        first
    }

    /// Returns whether a key or certificate of this type is allowed for user authentication.
    pub(super) fn accepts(&self, key: &Algorithm, is_certificate: bool) -> bool {
        let holds = |name: &str| self.holds(name, is_certificate);
        match key {
            Algorithm::Rsa { .. } => ["rsa-sha2-512", "rsa-sha2-256", RSA_SHA1]
                .iter()
                .any(|name| holds(name)),
            other => holds(other.as_str()),
        }
    }

    /// Returns the hash for RSA signatures: the server's choice, if it is allowed here. Most servers
    /// advertise all hashes, whichever they accept. `None` stands for SHA-1.
    pub(super) fn rsa_hash(&self, server: HashAlg, is_certificate: bool) -> Option<HashAlg> {
        let mut hashes = [server, HashAlg::Sha512, HashAlg::Sha256].into_iter();
        hashes.find(|hash| {
            let algorithm = Algorithm::Rsa { hash: Some(*hash) };
            self.holds(algorithm.as_str(), is_certificate)
        })
    }

    fn holds(&self, name: &str, is_certificate: bool) -> bool {
        let suffix = if is_certificate { CERTIFICATE } else { "" };
        let name = format!("{}{suffix}", name.trim_end_matches("@openssh.com"));
        let own = format!("{name}@openssh.com");
        self.public_keys.iter().any(|it| *it == name || *it == own)
    }

    /// Returns whether RSA keys may sign with SHA-1.
    pub(super) fn accepts_sha1(&self) -> bool {
        self.public_keys.iter().any(|name| name == RSA_SHA1)
    }
}

/// A summary of a host's known_hosts entries.
#[derive(Debug, Default)]
pub(super) struct KnownKinds {
    /// The recorded key types, such as `ssh-ed25519`.
    pub(super) kinds: Vec<String>,
    /// Whether a `@cert-authority` entry matches the host.
    pub(super) has_authority: bool,
    /// Whether the negotiated key will be recorded, and there is nothing to compare it with.
    pub(super) is_first_use: bool,
}

/// Returns the key type that known_hosts uses for an algorithm.
fn kind_of(algorithm: &Algorithm) -> &str {
    match algorithm {
        Algorithm::Rsa { .. } => RSA_SHA1,
        other => other.as_str(),
    }
}

fn key(name: &str) -> Option<Algorithm> {
    match name.strip_suffix(CERTIFICATE) {
        None => Algorithm::new(name).ok(),
        Some("rsa-sha2-512") => Some(rsa(HashAlg::Sha512)),
        Some("rsa-sha2-256") => Some(rsa(HashAlg::Sha256)),
        Some(plain) => Algorithm::new(plain).ok(),
    }
}

fn rsa(hash: HashAlg) -> Algorithm {
    Algorithm::Rsa { hash: Some(hash) }
}

fn default_keys() -> Vec<String> {
    let ecdsa = |curve| Algorithm::Ecdsa { curve };
    let plain = [
        Algorithm::Ed25519,
        ecdsa(EcdsaCurve::NistP256),
        ecdsa(EcdsaCurve::NistP384),
        ecdsa(EcdsaCurve::NistP521),
        Algorithm::SkEd25519,
        Algorithm::SkEcdsaSha2NistP256,
        rsa(HashAlg::Sha512),
        rsa(HashAlg::Sha256),
    ];
    let certificates = plain.iter().map(Algorithm::to_certificate_type);
    certificates
        .chain(plain.iter().map(ToString::to_string))
        .collect()
}

fn all_keys() -> Vec<String> {
    let mut all = default_keys();
    all.extend([RSA_SHA1.to_owned(), format!("{RSA_SHA1}{CERTIFICATE}")]);
    all
}

/// The default and the supported algorithms of one category.
struct Known<N> {
    usual: Vec<N>,
    all: Vec<N>,
}

fn key_exchanges() -> Known<kex::Name> {
    let is_real = |name: &kex::Name| {
        let text = name.as_ref();
        text != "none" && !text.starts_with("ext-info") && !text.starts_with("kex-strict")
    };
    let mut usual: Vec<kex::Name> = Preferred::DEFAULT
        .kex
        .iter()
        .copied()
        .filter(is_real)
        .collect();
    // Servers in FIPS mode may support only these curves.
    let curves = [
        kex::ECDH_SHA2_NISTP256,
        kex::ECDH_SHA2_NISTP384,
        kex::ECDH_SHA2_NISTP521,
    ];
    let at = usual
        .iter()
        .position(|name| *name == kex::DH_GEX_SHA256)
        .unwrap_or(usual.len());
    usual.splice(at..at, curves);
    // Hardened servers may allow only the large groups. They are slow, so they come last.
    usual.extend([kex::DH_G16_SHA512, kex::DH_G18_SHA512]);
    let all = kex::ALL_KEX_ALGORITHMS.iter().map(|name| **name);
    Known {
        usual,
        all: all.filter(is_real).collect(),
    }
}

fn ciphers() -> Known<cipher::Name> {
    let all = cipher::ALL_CIPHERS.iter().map(|name| **name);
    Known {
        usual: vec![
            cipher::AES_128_GCM,
            cipher::AES_256_GCM,
            cipher::CHACHA20_POLY1305,
            cipher::AES_256_CTR,
            cipher::AES_192_CTR,
            cipher::AES_128_CTR,
        ],
        // Never disable encryption, even if ssh_config allows it.
        all: all
            .filter(|name| *name != cipher::CLEAR && *name != cipher::NONE)
            .collect(),
    }
}

fn macs() -> Known<mac::Name> {
    let all = mac::ALL_MAC_ALGORITHMS.iter().map(|name| **name);
    Known {
        usual: Preferred::DEFAULT.mac.to_vec(),
        all: all.filter(|name| *name != mac::NONE).collect(),
    }
}

fn names<N: AsRef<str> + Copy>(
    keyword: &str,
    text: &Option<String>,
    known: &Known<N>,
) -> Result<Vec<N>, String> {
    let texts = |names: &[N]| names.iter().map(|name| name.as_ref().to_owned()).collect();
    let chosen = list(keyword, text, texts(&known.usual), texts(&known.all))?;
    let find = |wanted: &String| known.all.iter().find(|name| name.as_ref() == wanted);
    Ok(chosen.iter().filter_map(find).copied().collect())
}

fn list(
    keyword: &str,
    text: &Option<String>,
    usual: Vec<String>,
    all: Vec<String>,
) -> Result<Vec<String>, String> {
    let Some(text) = text else {
        return Ok(usual);
    };
    let chosen = assemble(text, &usual, &all);
    if chosen.is_empty() {
        return Err(format!(
            "`{keyword} {text}` in ssh_config leaves no supported algorithm ({})",
            all.join(", ")
        ));
    }
    Ok(chosen)
}

/// Applies an ssh_config algorithm list: `+` appends, `-` removes, `^` prepends, and a plain list
/// replaces the defaults. Names may be patterns. Unknown names are ignored.
fn assemble(text: &str, usual: &[String], all: &[String]) -> Vec<String> {
    let usual = || usual.iter().map(String::as_str);
    let (sign, rest) = match text.chars().next() {
        Some(sign @ ('+' | '-' | '^')) => (Some(sign), &text[1..]),
        _ => (None, text),
    };
    let wanted: Vec<&str> = match sign {
        Some('-') => {
            let is_kept = |name: &&str| !rest.split(',').any(|out| pattern::matches(out, name));
            return usual().filter(is_kept).map(str::to_owned).collect();
        }
        Some('+') => usual().chain(rest.split(',')).collect(),
        Some('^') => rest.split(',').chain(usual()).collect(),
        _ => rest.split(',').collect(),
    };
    let mut chosen: Vec<String> = Vec::new();
    for wanted in wanted {
        for name in all.iter().filter(|name| pattern::matches(wanted, name)) {
            if !chosen.contains(name) {
                chosen.push(name.clone());
            }
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn lines_of(arguments: &[&str]) -> Vec<String> {
        let output = Command::new("ssh").args(arguments).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    /// Returns the ciphers that `ssh -G` reports for an option.
    fn ciphers_of_ssh(option: &str) -> Vec<String> {
        let mut arguments = vec!["-G", "-F", "none"];
        arguments.extend((!option.is_empty()).then_some(option));
        arguments.push("host");
        let line = lines_of(&arguments);
        let line = line.iter().find_map(|line| line.strip_prefix("ciphers "));
        let line = line.map(|line| line.split(',').map(str::to_owned).collect());
        line.unwrap_or_default()
    }

    #[test]
    fn assembles_algorithm_lists_like_ssh() {
        let usual = ciphers_of_ssh("");
        let all = lines_of(&["-Q", "cipher"]);
        assert!(usual.len() > 2 && all.len() > usual.len());

        for text in [
            "aes128-ctr",
            "aes256-ctr,aes128-ctr,aes256-ctr",
            "+aes128-cbc",
            "-aes*",
            "-*-ctr,chacha20-poly1305@openssh.com",
            "^aes256-ctr,aes128-cbc",
        ] {
            let expected = ciphers_of_ssh(&format!("-oCiphers={text}"));
            assert!(!expected.is_empty(), "ssh refuses {text}");
            assert_eq!(assemble(text, &usual, &all), expected, "{text}");
        }
    }

    fn chosen(lists: AlgorithmLists) -> Algorithms {
        Algorithms::choose(&lists).unwrap()
    }

    #[test]
    fn prefers_recorded_key_types() {
        let known = KnownKinds {
            kinds: vec!["ssh-rsa".to_owned()],
            ..KnownKinds::default()
        };

        let preferred = chosen(AlgorithmLists::default()).preferred(&known);

        let names: Vec<String> = preferred.key.iter().map(ToString::to_string).collect();
        assert_eq!(names[..3], ["rsa-sha2-512", "rsa-sha2-256", "ssh-ed25519"]);
        assert!(preferred.host_key_certificates.is_empty());
        assert!(
            preferred
                .kex
                .contains(&kex::EXTENSION_OPENSSH_STRICT_KEX_AS_CLIENT)
        );
    }

    #[test]
    fn explicit_host_key_list_keeps_its_order() {
        let lists = AlgorithmLists {
            host_keys: Some("ssh-ed25519,rsa-sha2-256,*-cert-v01@openssh.com".to_owned()),
            ..AlgorithmLists::default()
        };
        let known = KnownKinds {
            kinds: vec!["ssh-rsa".to_owned()],
            has_authority: true,
            is_first_use: false,
        };

        let preferred = chosen(lists).preferred(&known);

        let names: Vec<String> = preferred.key.iter().map(ToString::to_string).collect();
        assert_eq!(names, ["ssh-ed25519", "rsa-sha2-256"]);
        assert!(preferred.host_key_certificates.len() > 5);
    }

    #[test]
    fn weak_algorithms_are_opt_in_and_encryption_is_mandatory() {
        let usual = chosen(AlgorithmLists::default());
        assert!(!usual.accepts_sha1() && !usual.ciphers.contains(&cipher::AES_128_CBC));

        let lists = AlgorithmLists {
            ciphers: Some("+aes128-cbc,none,clear".to_owned()),
            public_keys: Some("+ssh-rsa".to_owned()),
            ..AlgorithmLists::default()
        };
        let more = chosen(lists);

        assert!(more.accepts_sha1() && more.ciphers.contains(&cipher::AES_128_CBC));
        assert!(!more.ciphers.contains(&cipher::NONE) && !more.ciphers.contains(&cipher::CLEAR));
    }

    /// An upgrade of russh, or a change of its features, can drop an algorithm without an error.
    #[test]
    fn offers_the_key_exchanges_that_restricted_servers_need() {
        let usual = chosen(AlgorithmLists::default());

        let offered: Vec<&str> = usual.key_exchanges.iter().map(AsRef::as_ref).collect();

        for name in [
            "mlkem768x25519-sha256",
            "curve25519-sha256",
            "ecdh-sha2-nistp256",
            "diffie-hellman-group-exchange-sha256",
            "diffie-hellman-group14-sha256",
            "diffie-hellman-group16-sha512",
            "diffie-hellman-group18-sha512",
        ] {
            assert!(offered.contains(&name), "{name} is not in {offered:?}");
        }
    }

    #[test]
    fn ssh_config_can_enable_sha1_for_old_servers() {
        let lists = AlgorithmLists {
            key_exchanges: Some("diffie-hellman-group14-sha1".to_owned()),
            macs: Some("hmac-sha1".to_owned()),
            ..AlgorithmLists::default()
        };

        let old = chosen(lists);

        assert_eq!(old.key_exchanges, [kex::DH_G14_SHA1]);
        assert_eq!(old.macs, [mac::HMAC_SHA1]);
    }

    #[test]
    fn list_without_supported_algorithms_is_an_error() {
        let lists = AlgorithmLists {
            macs: Some("umac-64@openssh.com".to_owned()),
            ..AlgorithmLists::default()
        };

        let error = Algorithms::choose(&lists).unwrap_err();

        assert!(error.contains("MACs umac-64@openssh.com"), "{error}");
    }

    #[test]
    fn filters_user_keys_by_algorithm() {
        let lists = AlgorithmLists {
            public_keys: Some("-ssh-ed25519*,rsa-sha2-512,sk-*".to_owned()),
            ..AlgorithmLists::default()
        };
        let algorithms = chosen(lists);

        assert!(!algorithms.accepts(&Algorithm::Ed25519, false));
        assert!(!algorithms.accepts(&Algorithm::Ed25519, true));
        assert!(!algorithms.accepts(&Algorithm::SkEd25519, false));
        assert!(algorithms.accepts(&Algorithm::Rsa { hash: None }, false));
        let usual = chosen(AlgorithmLists::default());
        assert!(usual.accepts(&Algorithm::SkEd25519, false));
        assert!(usual.accepts(&Algorithm::SkEd25519, true));
        assert!(!usual.accepts(&Algorithm::Dsa, false));
    }
}
