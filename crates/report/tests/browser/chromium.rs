//! Measures a page in Chromium.
//!
//! The page allows no script, so it is loaded unchanged into the frames of a page that measures it.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use serde::Deserialize;

/// The width of the window, and the colour scheme.
const VIEWS: [(u32, &str); 3] = [(1280, "light"), (920, "dark"), (400, "light")];
/// Tolerance for rounding, in pixels.
const SLACK: f64 = 0.5;

#[derive(Debug, Deserialize)]
pub(crate) struct Layout {
    #[serde(skip)]
    pub(crate) width: u32,
    #[serde(skip)]
    pub(crate) is_dark: bool,
    /// Pixels by which the page is wider than the window.
    pub(crate) overflow: i32,
    pub(crate) background: String,
    pub(crate) rows: Vec<Row>,
    /// All visible text of the picture.
    pub(crate) labels: Vec<Label>,
    pub(crate) legend: Vec<Bar>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Row {
    pub(crate) name: Label,
    pub(crate) note: String,
    /// The area for the bars.
    pub(crate) track: Area,
    pub(crate) bars: Vec<Bar>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Label {
    pub(crate) text: String,
    #[serde(flatten)]
    pub(crate) area: Area,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Bar {
    pub(crate) paint: String,
    pub(crate) fill: String,
    #[serde(flatten)]
    pub(crate) area: Area,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(crate) struct Area {
    pub(crate) left: f64,
    pub(crate) right: f64,
    pub(crate) top: f64,
    pub(crate) bottom: f64,
}

impl Area {
    pub(crate) fn is_level_with(self, other: Self) -> bool {
        self.top + SLACK < other.bottom && other.top + SLACK < self.bottom
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.is_level_with(other)
            && self.left + SLACK < other.right
            && other.left + SLACK < self.right
    }

    pub(crate) fn contains(self, other: Self) -> bool {
        self.left - SLACK <= other.left
            && other.right <= self.right + SLACK
            && self.top - SLACK <= other.top
            && other.bottom <= self.bottom + SLACK
    }
}

/// Returns the layout of a page in each view. The page stays in `target/tmp/<name>.html`.
pub(crate) fn layouts(name: &str, page: &str) -> Vec<Layout> {
    let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.html"));
    fs::write(kept, page).unwrap();
    let page = page.replace('&', "&amp;").replace('"', "&quot;");
    let frames = VIEWS.map(|(width, scheme)| {
        format!(r#"<iframe width="{width}" height="900" style="color-scheme: {scheme}" srcdoc="{page}"></iframe>"#)
    });
    let document = run(&format!(
        "<!doctype html><meta charset=\"utf-8\"><script>{}</script><body>{}",
        include_str!("measure.js"),
        frames.concat()
    ));
    let body = document.split_once("<body>").unwrap().1;
    let body = body.split_once("</body>").unwrap().0;
    let mut layouts: Vec<Layout> = serde_json::from_str(body).unwrap();
    assert_eq!(layouts.len(), VIEWS.len());
    for (layout, (width, scheme)) in layouts.iter_mut().zip(VIEWS) {
        layout.width = width;
        layout.is_dark = scheme == "dark";
    }
    layouts
}

/// Loads a document, and returns it as its scripts have left it.
fn run(document: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("frames.html");
    fs::write(&file, document).unwrap();
    // As root, Chromium starts only without its sandbox.
    let is_root = fs::metadata(&file).unwrap().uid() == 0;
    let output = Command::new("timeout")
        .args([
            "60",
            "chromium",
            "--headless",
            "--dump-dom",
            "--disable-gpu",
        ])
        .args(["--no-first-run", "--disable-quic", "--disable-sync"])
        .args([
            "--disable-background-networking",
            "--disable-component-update",
        ])
        .args(is_root.then_some("--no-sandbox"))
        .arg(format!(
            "--user-data-dir={}/profile",
            directory.path().display()
        ))
        .arg(file)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
    String::from_utf8(output.stdout).unwrap()
}
