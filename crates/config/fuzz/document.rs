//! Fuzzes loading and migration: no input may cause a panic, and migration must preserve meaning.

#![no_main]

#[allow(dead_code, reason = "the tests of loading use the rest")]
#[path = "../tests/load/fake.rs"]
mod fake;
#[path = "../tests/load/property.rs"]
mod property;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let machine = fake::Machine::default().var("ADDRESS", "10.0.0.1").var("VERSION", "25.0.9");
    if let Err(broken) = property::check_invariants(bytes, &machine) {
        panic!("{broken}");
    }
});
