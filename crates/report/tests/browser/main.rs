//! The layout of the report in headless Chromium. Run it with `./dev browser`.
#![cfg(test)]

mod chromium;
mod rollout;

use chromium::{Bar, Layout, Row, layouts};
use rollout::{HOSTILE, Rollout};

#[test]
#[ignore = "needs Chromium: run `./dev browser`"]
fn each_of_five_hosts_has_its_bars_in_its_own_row() {
    let rollout = Rollout::new(2, 1);

    for layout in layouts("five", &rollout.page()) {
        assert_readable(&layout);
        let paints = |name| paints(row(&layout, name));
        assert_eq!(paints("MKE API seen down"), ["outage"]);
        assert_eq!(paints("m1"), ["restart", "silent"]);
        assert_eq!(paints("w1"), ["drained", "reboot"]);
        assert_eq!(paints(HOSTILE), ["drained", "failure"]);
        assert_eq!(row(&layout, HOSTILE).note, "failed");
        assert_at(&layout, "MKE API seen down", "outage", rollout.part(20, 50));
        assert_at(
            &layout,
            "Upgrade 2: reboots",
            "span",
            rollout.part(100, 220),
        );
        assert_at(&layout, "w1", "reboot", rollout.part(110, 150));
        assert_at(&layout, HOSTILE, "failure", rollout.part(170, 210));
    }
}

#[test]
#[ignore = "needs Chromium: run `./dev browser`"]
fn thousand_hosts_share_rows_except_managers_and_failed_hosts() {
    let rollout = Rollout::new(997, 20);

    for layout in layouts("thousand", &rollout.page()) {
        assert_readable(&layout);
        let height = row(&layout, "w961 to w996").track.bottom - row(&layout, "m1").track.top;
        assert!(layout.width < 1000 || height < 720.0, "{height}");
        assert_eq!(paints(row(&layout, "m3")), ["restart", "silent"]);
        assert_eq!(paints(row(&layout, HOSTILE)), ["drained", "failure"]);
        let shared = layout.rows.iter();
        let shared = shared.filter_map(|row| row.note.strip_suffix(" hosts"));
        let hosts: usize = shared.map(|hosts| hosts.parse::<usize>().unwrap()).sum();
        assert_eq!(hosts, 996);
        assert_at(&layout, "w1 to w40", "reboot", rollout.part(110, 210));
        assert_at(&layout, "w401 to w440", "reboot", rollout.part(1310, 1410));
    }
}

/// Asserts what holds for every page.
fn assert_readable(layout: &Layout) {
    let view = format!("{} px on {}", layout.width, layout.background);
    assert_eq!(layout.overflow, 0, "wider than the window: {view}");
    let is_dark = layout.background != "rgb(255, 255, 255)";
    assert_eq!(is_dark, layout.is_dark, "{view}");
    for (index, one) in layout.labels.iter().enumerate() {
        for other in &layout.labels[..index] {
            assert!(!one.area.overlaps(other.area), "{one:?} {other:?} {view}");
        }
        for row in &layout.rows {
            assert!(!one.area.overlaps(row.track), "{one:?} {row:?} {view}");
        }
    }
    for row in &layout.rows {
        assert!(row.track.is_level_with(row.name.area), "{row:?} {view}");
        for bar in &row.bars {
            assert!(row.track.contains(bar.area), "{row:?} {view}");
            assert!(bar.area.right - bar.area.left >= 0.5, "{bar:?} {view}");
            assert!(bar.area.bottom - bar.area.top >= 1.0, "{bar:?} {view}");
            // Black is the fill of a shape without a style.
            let invisible = ["none", "rgb(0, 0, 0)", layout.background.as_str()];
            assert!(!invisible.contains(&bar.fill.as_str()), "{bar:?} {view}");
            let explains = |key: &Bar| key.paint == bar.paint && key.fill == bar.fill;
            assert!(layout.legend.iter().any(explains), "{bar:?} {view}");
        }
    }
}

/// Asserts that the first bar with a paint covers the given part of the time axis.
fn assert_at(layout: &Layout, name: &str, paint: &str, (from, to): (f64, f64)) {
    let row = row(layout, name);
    let bar = row.bars.iter().find(|bar| bar.paint == paint).unwrap();
    let x = |part: f64| row.track.left + part * (row.track.right - row.track.left);
    assert!((bar.area.left - x(from)).abs() < 2.0, "{from} {row:?}");
    assert!((bar.area.right - x(to)).abs() < 2.0, "{to} {row:?}");
}

fn row<'a>(layout: &'a Layout, name: &str) -> &'a Row {
    let row = layout.rows.iter().find(|row| row.name.text == name);
    row.unwrap_or_else(|| panic!("no row `{name}` among {:?}", layout.labels))
}

fn paints(row: &Row) -> Vec<&str> {
    let mut paints: Vec<&str> = row.bars.iter().map(|bar| bar.paint.as_str()).collect();
    paints.dedup();
    paints
}
