//! The lab's private CA, the certificate of its services, and the key that signs its repositories.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};

use crate::cache::{Cache, Recipe};
use crate::command::Cmd;
use crate::paths::{write, write_mode};

/// The SANs of the services' certificate: the real Mirantis and Docker host names, and the lab's own.
const NAMES: &[&str] = &[
    "repos.mirantis.com",
    "registry-1.docker.io",
    "docker.io",
    "index.docker.io",
    "auth.docker.io",
    "registry.mirantis.com",
    "registry.lab",
    "private.lab",
    "archive.lab",
];

/// The user ID of the signing key.
pub(super) const SIGNER: &str = "Launchpad lab <lab@example.invalid>";

/// The files of the lab's keys.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    dir: PathBuf,
    /// A hash of the public keys, which dependent recipes use as an input.
    pub(crate) id: String,
}

impl Keys {
    /// Returns the file of the CA's certificate.
    pub(crate) fn ca(&self) -> PathBuf {
        self.dir.join("ca.crt")
    }

    /// Returns the directory of `services.crt` and `services.key`.
    pub(crate) fn tls(&self) -> PathBuf {
        self.dir.join("tls")
    }

    /// Returns the path of the ASCII-armoured public signing key.
    pub(crate) fn repository_public(&self) -> PathBuf {
        self.dir.join("repository.asc")
    }

    pub(crate) fn fingerprint(&self) -> Result<String> {
        let shown = std::process::Command::new("gpg")
            .args(["--batch", "--with-colons", "--show-keys"])
            .arg(self.repository_public())
            .output()
            .context("cannot run gpg")?;
        let shown = String::from_utf8_lossy(&shown.stdout).into_owned();
        let line = shown.lines().find(|line| line.starts_with("fpr:"));
        let fingerprint = line.and_then(|line| line.split(':').nth(9));
        fingerprint
            .map(str::to_owned)
            .context("the signing key has no fingerprint")
    }

    /// Returns the path of the ASCII-armoured secret signing key.
    pub(super) fn repository_secret(&self) -> PathBuf {
        self.dir.join("repository.secret.asc")
    }

    /// Imports the signing key into a temporary GnuPG home directory.
    pub(crate) async fn signer(&self) -> Result<Signer> {
        let signer = Signer::new()?;
        signer
            .gpg(&["--quiet", "--import"])
            .arg(self.repository_secret())
            .run()
            .await?;
        Ok(signer)
    }
}

/// A temporary GnuPG home directory with the signing key.
pub(crate) struct Signer {
    // The path must be short, because it contains the Unix socket of gpg-agent.
    home: tempfile::TempDir,
}

impl Signer {
    fn new() -> Result<Self> {
        let home = tempfile::Builder::new()
            .prefix("lab-gpg-")
            .tempdir()
            .context("cannot create a home for gpg")?;
        Ok(Self { home })
    }

    fn gpg(&self, args: &[&str]) -> Cmd {
        Cmd::new("gpg")
            .arg("--homedir")
            .arg(self.home.path())
            .arg("--batch")
            .arg("--yes")
            .args(args)
    }

    /// Signs `from`, and writes the result to `to`. `how` is `--clearsign` or `--armor --detach-sign`.
    pub(crate) async fn sign(&self, how: &[&str], from: &Path, to: &Path) -> Result<()> {
        self.gpg(&["--output"])
            .arg(to)
            .args(how)
            .arg(from)
            .run()
            .await?;
        Ok(())
    }

    /// Exports the public key in binary format, for apt's `trusted.gpg.d`.
    pub(crate) async fn export(&self, to: &Path) -> Result<()> {
        self.gpg(&["--output"])
            .arg(to)
            .arg("--export")
            .run()
            .await?;
        Ok(())
    }

    /// Stops gpg-agent and removes the directory.
    pub(crate) async fn close(self) -> Result<()> {
        Cmd::new("gpgconf")
            .arg("--homedir")
            .arg(self.home.path())
            .args(["--kill", "gpg-agent"])
            .run()
            .await?;
        self.home.close().context("cannot remove the home of gpg")
    }
}

/// Generates the keys unless they are cached.
pub(crate) async fn ensure(cache: &Cache) -> Result<Keys> {
    let id = Recipe::new("keys")
        .with_all(NAMES)
        .with(SIGNER)
        .with("2")
        .id();
    let dir = match cache.ready(&id) {
        Some(dir) => dir,
        None => {
            let part = cache.start(&id)?;
            make(&Keys {
                dir: part.clone(),
                id: String::new(),
            })
            .await?;
            cache.finish(&id, &part)?
        }
    };
    // The keys are random, so dependent artefacts must be keyed by their content and not by their recipe.
    let ca = dir.join("ca.crt");
    let signing = dir.join("repository.asc");
    let inputs = [&ca, &signing].map(|path| {
        std::fs::read(path).with_context(|| format!("cannot read `{}`", path.display()))
    });
    let inputs = inputs.into_iter().collect::<Result<Vec<_>>>()?;
    let id = Recipe::new("keys").with_all(inputs).id().file_name();
    Ok(Keys { dir, id })
}

async fn make(keys: &Keys) -> Result<()> {
    make_certificates(&keys.dir, "Launchpad lab CA")?;
    let signer = Signer::new()?;
    signer
        .gpg(&[
            "--passphrase",
            "",
            "--quick-gen-key",
            SIGNER,
            "rsa3072",
            "sign",
            "never",
        ])
        .run()
        .await?;
    let export = |flag: &'static str| signer.gpg(&["--armor", flag]);
    let public = export("--export").run().await?.stdout;
    write(&keys.repository_public(), public)?;
    let secret = export("--export-secret-keys").run().await?.stdout;
    write_mode(&keys.repository_secret(), secret, 0o600)?;
    signer.close().await
}

/// Creates a CA called `name`, and issues the services' certificate. Writes `ca.crt`, `tls/services.crt` and
/// `tls/services.key` in `dir`.
pub(crate) fn make_certificates(dir: &Path, name: &str) -> Result<()> {
    make_certificates_for(dir, name, NAMES)
}

/// Like [`make_certificates`], for a server with the names `hosts`.
pub(crate) fn make_certificates_for(dir: &Path, name: &str, hosts: &[&str]) -> Result<()> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let ca_key = KeyPair::generate().context("cannot make a key for the CA")?;
    let ca = CertifiedIssuer::self_signed(params, ca_key).context("cannot make the CA")?;

    let names: Vec<String> = hosts.iter().map(|name| (*name).to_owned()).collect();
    let mut params = CertificateParams::new(names).context("a name is not a DNS name")?;
    params
        .distinguished_name
        .push(DnType::CommonName, "Launchpad lab services");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let key = KeyPair::generate().context("cannot make a key for the services")?;
    let certificate = params
        .signed_by(&key, &ca)
        .context("cannot make the certificate of the services")?;

    let keys = Keys {
        dir: dir.to_owned(),
        id: String::new(),
    };
    write(&keys.ca(), ca.pem())?;
    write(&keys.tls().join("services.crt"), certificate.pem())?;
    write_mode(&keys.tls().join("services.key"), key.serialize_pem(), 0o600)
}
