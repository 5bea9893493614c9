//! Deterministic certificate generation.

use fake_mke::certificate::AUTHORITY;
use fleet::engine::certificate::{authority, issue};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

#[test]
fn equal_seeds_make_equal_certificates() {
    let make = || {
        let mut rng = SmallRng::seed_from_u64(7);
        let authority = authority(&mut rng, AUTHORITY).unwrap();
        let names = vec!["10.0.0.1".to_owned(), "mke.lab".to_owned()];
        let server = issue(&mut rng, &authority, AUTHORITY, "ucp-controller", &names).unwrap();
        (authority, server)
    };

    assert_eq!(make(), make());
}
