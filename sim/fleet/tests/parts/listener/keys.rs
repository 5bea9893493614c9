//! Deterministic SSH key generation.

use fleet::listener::{KeyKind, key_of};

#[test]
fn key_is_determined_by_seed_and_labels() {
    for kind in [KeyKind::Ed25519, KeyKind::Ecdsa] {
        let key = |seed, name| {
            let key = key_of(seed, kind, &["host", name]).unwrap();
            key.public_key().to_openssh().unwrap()
        };

        assert_eq!(key(1, "m1"), key(1, "m1"));
        assert_ne!(key(1, "m1"), key(1, "m2"));
        assert_ne!(key(1, "m1"), key(2, "m1"));
    }
}
