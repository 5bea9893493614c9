//! Tests how package managers format sizes.

use userland::sizes;

#[test]
fn apt_sizes_use_decimal_units() {
    // Package sizes and totals from a run in the lab.
    let rows = [
        (0, "0 B"),
        (309_000, "309 kB"),
        (684_000, "684 kB"),
        (2_613_000, "2613 kB"),
        (31_400_000, "31.4 MB"),
        (69_600_000, "69.6 MB"),
    ];

    for (count, said) in rows {
        assert_eq!(sizes::apt(count), said);
    }
}

#[test]
fn dnf_sizes_use_binary_units() {
    let rows = [
        (0, "0  "),
        (28, "28  "),
        (6349, "6.2 k"),
        (12_600, "12 k"),
        (31_400_000, "30 M"),
    ];

    for (count, said) in rows {
        assert_eq!(sizes::dnf(count), said);
    }
}
