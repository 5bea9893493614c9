//! GPG keys in rpm's database, where each is a package named `gpg-pubkey`.

use std::sync::Arc;

use crate::program::Invocation;
use fleet::fetch;
use fleet::packages::{Installed, Package, armour};
use fleet::web::{self, Url};

/// The creation time of all simulated keys, in hex. rpm uses it as the package's release.
const MADE: &str = "6b0869a9";

/// Returns a key as the package that rpm shows.
pub(super) fn package(key: &str) -> Installed {
    let short = key.get(32..).unwrap_or(key).to_ascii_lowercase();
    let package = Package {
        summary: "Package repository public key".to_owned(),
        license: "pubkey".to_owned(),
        ..Package::base("gpg-pubkey", &format!("{short}-{MADE}"), "(none)")
    };
    Installed::new(Arc::new(package), std::time::Duration::ZERO)
}

/// Returns a key's full package name, `gpg-pubkey-VERSION-RELEASE`.
pub(crate) fn name_of(key: &str) -> String {
    let version = package(key).package.version.clone();
    format!("gpg-pubkey-{version}")
}

/// Imports a key, unless it is already imported.
pub(crate) fn trust(invocation: &Invocation, key: &str) {
    invocation.host(|host| {
        if host.packages.keys.iter().all(|known| known != key) {
            host.packages.keys.push(key.to_owned());
        }
    });
}

/// `rpm --import FILE...`
pub(super) async fn import(invocation: &mut Invocation, operands: &[String]) -> u8 {
    if operands.is_empty() {
        invocation.complain("rpmkeys: no arguments given\n");
        return 1;
    }
    let mut status = 0;
    for operand in operands {
        let text = match fetch(invocation, operand).await {
            Ok(text) => text,
            Err(number) => {
                invocation.complain(&format!(
                    "error: {operand}: import read failed({number}).\n"
                ));
                status = 1;
                continue;
            }
        };
        let keys = armour::keys(&text);
        if keys.is_empty() || !text.contains("-----BEGIN PGP PUBLIC KEY BLOCK-----") {
            invocation.complain(&format!(
                "error: {operand}: key 1 not an armored public key.\n"
            ));
            status = 1;
            continue;
        }
        if invocation.credentials.uid != 0 {
            invocation.complain(&format!("{}\n", super::LOCK_DENIED));
            invocation.complain(&format!("error: {operand}: key 1 import failed.\n"));
            status = 1;
            continue;
        }
        for key in keys {
            trust(invocation, &key);
        }
    }
    status
}

/// Reads a file or URL. The error is the code in rpm's `import read failed(N)`.
async fn fetch(invocation: &mut Invocation, operand: &str) -> Result<String, u8> {
    if !operand.contains("://") {
        let Ok(bytes) = invocation.read_file(operand) else {
            // rpm reports 2 regardless of the errno.
            return Err(2);
        };
        let text = String::from_utf8_lossy(&bytes).into_owned();
        // A file that is too short to be a key fails with code 0.
        return if text.len() < 64 { Err(0) } else { Ok(text) };
    }
    let url = Url::parse(operand).ok_or(2)?;
    let page = fetch::fetch(&invocation.fleet, invocation.host, &url, &web::Request::GET).await;
    invocation.sleep(web::ROUND_TRIP * 2).await;
    match page {
        Ok(page) if page.status == 200 && page.is_trusted => {
            Ok(String::from_utf8_lossy(&page.body).into_owned())
        }
        _ => Err(2),
    }
}
