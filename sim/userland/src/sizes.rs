//! Byte counts, formatted as package managers print them.

/// Formats a byte count as apt does: `31.4 MB`, `684 kB`, `512 B`.
pub fn apt(count: u64) -> String {
    let count = count as f64;
    let mut unit = 0;
    let mut value = count;
    while value > 10_000.0 {
        value /= 1000.0;
        unit += 1;
    }
    let names = ["", "k", "M", "G", "T"];
    let name = names.get(unit).copied().unwrap_or("T");
    if value > 100.0 || unit == 0 {
        format!("{value:.0} {name}B")
    } else {
        format!("{value:.1} {name}B")
    }
}

/// Formats a byte count as dnf does: `6.2 k`, `28  `.
pub fn dnf(count: u64) -> String {
    let mut value = count as f64;
    let signs = [' ', 'k', 'M', 'G', 'T', 'P'];
    let mut depth = 0;
    while value > 999.0 && depth + 1 < signs.len() {
        value /= 1024.0;
        depth += 1;
    }
    let sign = signs[depth];
    if depth == 0 {
        return format!("{count} {sign}");
    }
    match value < 9.95 {
        true => format!("{value:.1} {sign}"),
        false => format!("{value:.0} {sign}"),
    }
}
