//! Redraws the timeline of an HTML report as a standalone SVG image, for the README.

use regex::Regex;

/// The height of a row, and the left edge and the width of the bars, in pixels.
const ROW: usize = 26;
const LEFT: usize = 150;
const BARS: usize = 690;
const WIDTH: usize = LEFT + BARS + 40;

/// The colours of `crates/report/src/page/style.css`.
const STYLE: &str = "text{fill:#1c2126}.grid{stroke:#d5dbe1}.step{fill:#aab4be}\
    .drained{fill:#ecc94b}.restart{fill:#0072b2}.silent,.outage{fill:#d6336c}";

/// Returns the axis, the hosts and the legend of the timeline in `report`.
pub(super) fn svg(report: &str) -> String {
    let (_, timeline) = report.split_once("<h2>Timeline</h2>").unwrap();
    let (timeline, _) = timeline.split_once("</ul>").unwrap();
    let tooltip = Regex::new("<title>.*?</title>").unwrap();
    let timeline = tooltip.replace_all(timeline, "");
    let pairs = |pattern: &str| -> Vec<(String, String)> {
        let pattern = Regex::new(pattern).unwrap();
        let found = pattern.captures_iter(&timeline);
        found.map(|it| (it[1].into(), it[2].into())).collect()
    };

    let mut parts = Vec::new();
    for (percent, time) in pairs(r#"x="([\d.]+)%">(.*?)</text>"#) {
        let x = LEFT + percent.replace('.', "").parse::<usize>().unwrap() * BARS / 1000;
        parts.push(format!(r#"<text x="{x}" y="{ROW}">{time}</text>"#));
    }
    let mut y = ROW + 10;
    for (name, bars) in pairs(r#""name">(.*?)</span><svg (.*?)</svg>"#) {
        parts.push(format!(r#"<text x="16" y="{}">{name}</text>"#, y + 15));
        parts.push(format!(
            r#"<svg x="{LEFT}" y="{y}" width="{BARS}" height="20" {bars}</svg>"#
        ));
        y += ROW;
    }
    for (index, (mark, meaning)) in pairs("<li><svg>(.*?)</svg>(.*?)</li>").iter().enumerate() {
        let (x, top) = (LEFT + index % 3 * BARS / 3, y + 10 + index / 3 * ROW);
        parts.push(format!(
            r#"<g transform="translate({x} {top})">{mark}<text x="26" y="15">{meaning}</text></g>"#
        ));
    }
    let (height, parts) = (y + 3 * ROW, parts.join("\n"));
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" \
         viewBox=\"0 0 {WIDTH} {height}\" font-size=\"12\" font-family=\"system-ui, sans-serif\">\n\
         <style>{STYLE}</style>\n\
         <rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#f5f7f9\"/>\n{parts}\n</svg>\n"
    )
}
