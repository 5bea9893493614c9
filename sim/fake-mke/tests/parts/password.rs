//! Hashes of passwords.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use fake_mke::command::Seed;
use fake_mke::password::{PasswordHash, generate_password, stretch};

#[test]
fn hash_matches_pbkdf2() {
    // The second vector of RFC 7914, section 11, is for 80000 rounds of a longer output; this
    // is `hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 2)`.
    assert_eq!(
        hex::encode(stretch("password", "salt", 2)),
        "ae4d0c95af6b46d32d0adff928f06dd02a303f8ef3c251dfd6e2d85a95474c43"
    );
}

#[test]
fn only_the_correct_password_verifies() {
    let hash = PasswordHash::of("orca'9 \"$x", Seed([1; 32]));

    assert!(hash.fits("orca'9 \"$x"));
    assert!(!hash.fits("orca'9 \"$"));
    assert!(!hash.fits(""));
}

#[test]
fn equal_passwords_have_different_hashes() {
    let of = |seed| PasswordHash::of("password", Seed([seed; 32]));

    assert_ne!(of(1), of(2));
    assert_eq!(of(1), of(1));
}

#[test]
fn serialized_hash_does_not_contain_the_password() {
    let hash = PasswordHash::of("orcaorcaorca", Seed([1; 32]));

    let kept = serde_json::to_string(&hash).unwrap();
    let inside = BASE64_STANDARD.encode("orcaorcaorca");

    assert!(!kept.contains("orca") && !kept.contains(&inside), "{kept}");
}

#[test]
fn generated_password_has_32_characters_and_depends_on_the_seed() {
    let password = generate_password(Seed([3; 32]));

    assert_eq!(password.len(), 32);
    assert_ne!(password, generate_password(Seed([4; 32])));
}
