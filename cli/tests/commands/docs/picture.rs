//! Draws coloured terminal output as an SVG image.

/// The size of a character cell, and the margin around the text, in pixels.
const COLUMN: usize = 9;
const ROW: usize = 20;
const MARGIN: usize = 16;

pub(super) fn svg(lines: &[String]) -> String {
    let (width, height) = (80 * COLUMN + 2 * MARGIN, lines.len() * ROW + 2 * MARGIN);
    let mut text = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" fill=\"#e6edf3\" font-size=\"14.5\" \
         font-family=\"ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#161b22\"/>\n"
    );
    for (row, line) in (1..).zip(lines) {
        let (y, spans) = (MARGIN + row * ROW - ROW / 4, spans(line));
        text += &format!("<text x=\"{MARGIN}\" y=\"{y}\" xml:space=\"preserve\">{spans}</text>\n");
    }
    text + "</svg>\n"
}

/// Converts the ANSI colours of a line to `tspan` elements.
fn spans(line: &str) -> String {
    let line = line.replace('&', "&amp;").replace('<', "&lt;");
    let mut parts = line.split("\u{1b}[");
    let mut text = parts.next().unwrap().to_owned();
    let mut open = 0;
    for part in parts {
        let (code, rest) = part.split_once('m').unwrap();
        if code == "0" {
            text += &"</tspan>".repeat(std::mem::take(&mut open));
        } else {
            text += &format!("<tspan {}>", attribute(code));
            open += 1;
        }
        text += rest;
    }
    text + &"</tspan>".repeat(open)
}

fn attribute(code: &str) -> &'static str {
    match code {
        "1" => "font-weight=\"bold\"",
        "2" => "fill=\"#9198a1\"",
        "31" => "fill=\"#ff7b72\"",
        "32" => "fill=\"#3fb950\"",
        "33" => "fill=\"#e3b341\"",
        "36" => "fill=\"#39c5cf\"",
        _ => panic!("the picture has no style for the ANSI code {code}"),
    }
}
