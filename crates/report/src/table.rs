//! Aligned tables, as text and as JSON.

use unicode_width::UnicodeWidthStr;

use crate::line::rows;
use crate::printable::{pad, printable};

/// Placeholder for a missing value.
const MISSING: &str = "n/a";

/// The space between columns, and before the continuation of a row.
const GAP: &str = "  ";

/// Rows of text under a header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    header: Vec<String>,
    rows: Vec<Vec<Option<String>>>,
}

impl Table {
    /// Creates an empty table with the given column names, such as `ADDRESS` and `INTERNAL_IP`.
    pub fn new<T: Into<String>>(header: impl IntoIterator<Item = T>) -> Self {
        Self {
            header: header.into_iter().map(Into::into).collect(),
            rows: Vec::new(),
        }
    }

    /// Adds a row. Short rows are padded with missing values, and extra cells are ignored.
    pub fn row(&mut self, cells: impl IntoIterator<Item = Option<String>>) {
        let mut row: Vec<Option<String>> = cells
            .into_iter()
            .take(self.header.len())
            .map(|cell| cell.map(|text| printable(&text).into_owned()))
            .collect();
        row.resize(self.header.len(), None);
        self.rows.push(row);
    }

    /// Formats the table as aligned text, with `n/a` for missing values.
    pub fn to_text(&self) -> String {
        self.to_text_within(usize::MAX)
    }

    /// Like [`Self::to_text`], but moves the columns that do not fit into `width` to further tables,
    /// which repeat the first column. No value is truncated.
    pub fn to_text_within(&self, width: usize) -> String {
        let (lines, widths) = self.cells();
        let mut parts: Vec<Vec<usize>> = Vec::new();
        for (column, needed) in widths.iter().enumerate() {
            let used = |part: &[usize]| part.iter().map(|it| widths[*it] + 2).sum::<usize>();
            match parts.last_mut() {
                None => parts.push(vec![column]),
                Some(part) if part.len() == 1 || used(part) + needed <= width => part.push(column),
                Some(_) => parts.push(vec![0, column]),
            }
        }
        let table = |part: &Vec<usize>| {
            let mut text = String::new();
            for line in &lines {
                let cells: Vec<String> =
                    part.iter().map(|it| pad(&line[*it], widths[*it])).collect();
                text.push_str(cells.join("  ").trim_end());
                text.push('\n');
            }
            text
        };
        parts.iter().map(table).collect::<Vec<_>>().join("\n")
    }

    /// Like [`Self::to_text`], but continues each row on indented lines if it does not fit into
    /// `width`. Use it if the first column does not identify a row, or the last one is a sentence.
    pub fn to_wrapped_text(&self, width: usize) -> String {
        let (lines, widths) = self.cells();
        let last = widths.len().saturating_sub(1);
        let mut text = String::new();
        for line in &lines {
            let mut row = String::new();
            for (column, cell) in line.iter().enumerate() {
                // The last column is wrapped, so it needs only enough room to stay readable.
                let needed = if column == last {
                    widths[column].min(width / 2)
                } else {
                    widths[column]
                };
                if column > 0 && row.width().saturating_add(needed) > width {
                    text.extend([row.trim_end(), "\n"]);
                    GAP.clone_into(&mut row);
                }
                if column < last {
                    row.extend([pad(cell, widths[column]).as_str(), GAP]);
                    continue;
                }
                let indent = " ".repeat(row.width());
                for part in rows(cell, width.saturating_sub(indent.len()), "") {
                    text.extend([row.as_str(), part.as_str(), "\n"]);
                    row.clone_from(&indent);
                }
            }
        }
        text
    }

    /// Returns the text of the header and of each row, and the width of each column.
    fn cells(&self) -> (Vec<Vec<String>>, Vec<usize>) {
        let shown = |cell: &Option<String>| match cell {
            Some(text) if !text.is_empty() => text.clone(),
            _ => MISSING.to_owned(),
        };
        let mut lines = vec![self.header.clone()];
        lines.extend(self.rows.iter().map(|row| row.iter().map(shown).collect()));
        let widths = (0..self.header.len())
            .map(|column| lines.iter().map(|line| line[column].width()).max())
            .map(Option::unwrap_or_default)
            .collect();
        (lines, widths)
    }

    /// Formats the rows as a JSON array of objects. Keys are the column names in lower case, and
    /// missing values are `null`.
    pub fn to_json(&self) -> serde_json::Value {
        let object = |row: &Vec<Option<String>>| -> serde_json::Map<String, serde_json::Value> {
            let names = self.header.iter().map(|name| name.to_lowercase());
            names.zip(row.iter().cloned().map(Into::into)).collect()
        };
        self.rows.iter().map(object).collect::<Vec<_>>().into()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn hosts() -> Table {
        let mut table = Table::new(["ADDRESS", "HOSTNAME", "ROLE"]);
        table.row([Some("10.0.0.1".to_owned()), Some("日本".to_owned())]);
        table.row([
            Some("node-with-a-long-name".to_owned()),
            None,
            Some("wor\u{1b}[31mker".to_owned()),
        ]);
        table
    }

    #[test]
    fn aligns_columns_and_marks_missing_values() {
        let expected = "\
ADDRESS                HOSTNAME  ROLE
10.0.0.1               日本      n/a
node-with-a-long-name  n/a       worker
";

        assert_eq!(hosts().to_text(), expected);
    }

    #[test]
    fn missing_values_are_null_in_json() {
        let expected = json!([
            {"address": "10.0.0.1", "hostname": "日本", "role": null},
            {"address": "node-with-a-long-name", "hostname": null, "role": "worker"},
        ]);

        assert_eq!(hosts().to_json(), expected);
    }

    #[test]
    fn a_wrapped_row_stays_together() {
        let mut table = Table::new(["ID", "OPERATOR", "SUMMARY"]);
        table.row(
            [
                "5c1d02ab",
                "anna@ci-7",
                "MKE 3.8.8 installed, 2 hosts joined",
            ]
            .map(|it| Some(it.to_owned())),
        );
        let below = "\
ID        OPERATOR
  SUMMARY
5c1d02ab  anna@ci-7
  MKE 3.8.8 installed, 2 hosts joined
";
        let beside = "\
ID        OPERATOR   SUMMARY
5c1d02ab  anna@ci-7  MKE 3.8.8 installed, 2 hosts
                     joined
";

        assert_eq!(table.to_wrapped_text(38), below);
        assert_eq!(table.to_wrapped_text(50), beside);
        assert_eq!(table.to_wrapped_text(usize::MAX), table.to_text());
    }

    #[test]
    fn columns_that_do_not_fit_move_to_a_second_table() {
        let expected = "\
ADDRESS                HOSTNAME
10.0.0.1               日本
node-with-a-long-name  n/a

ADDRESS                ROLE
10.0.0.1               n/a
node-with-a-long-name  worker
";

        assert_eq!(hosts().to_text_within(38), expected);
        assert_eq!(hosts().to_text_within(39), hosts().to_text());
    }
}
