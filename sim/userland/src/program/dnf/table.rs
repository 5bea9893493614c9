//! Tables as dnf lays them out in 80 columns.

use std::collections::BTreeMap;

use crate::sizes::dnf as number;

/// The width that dnf assumes if stdout is not a terminal.
pub(super) const WIDTH: usize = 80;

/// Computes column widths from their minimums (`least`) and the widths of their cells. The column that makes
/// the most rows fit grows first, and column `rest` gets the remaining space.
pub(super) fn widths(
    least: &[usize],
    cells: &[Vec<usize>],
    rest: usize,
    indent: usize,
) -> Vec<usize> {
    let count = least.len();
    let mut columns = least.to_vec();
    let mut open: Vec<BTreeMap<usize, usize>> = cells
        .iter()
        .map(|cells| {
            let mut lengths = BTreeMap::new();
            for length in cells {
                *lengths.entry(*length).or_insert(0) += 1;
            }
            lengths
        })
        .collect();
    // If the table does not fit, every column is as wide as its widest cell.
    let full: Vec<usize> = open
        .iter()
        .zip(least)
        .enumerate()
        .map(|(at, (lengths, least))| {
            let own = lengths.keys().next_back().copied().unwrap_or(least + 1);
            own + if at == 0 { indent } else { 0 }
        })
        .collect();
    if full.iter().sum::<usize>() > WIDTH {
        return full;
    }
    let used: usize = columns.iter().sum::<usize>() + count - 1 + indent;
    let is_open_ended = columns.last() == Some(&0);
    let mut left = WIDTH.saturating_sub(used) + usize::from(is_open_ended);
    while left > 0 {
        let Some(best) = most_helped(&columns, &open, left) else {
            break;
        };
        let Some((length, _)) = open[best].pop_first() else {
            break;
        };
        let more = length.saturating_sub(columns[best]);
        if columns[best] == 0 && best == count - 1 {
            left -= 1;
        }
        columns[best] += more;
        left = left.saturating_sub(more);
    }
    let overflowing: Vec<usize> = (0..count).filter(|at| !open[*at].is_empty()).collect();
    if let Some(share) = left.checked_div(overflowing.len()) {
        for at in overflowing {
            columns[at] += share;
            left -= share;
        }
    }
    let share = left / (count - 1);
    for column in columns.iter_mut().take(count - 1) {
        *column += share;
    }
    columns[rest] += left - share * (count - 1);
    columns
}

/// Returns the column in which the most additional rows would fit if it grew by `left`.
fn most_helped(columns: &[usize], open: &[BTreeMap<usize, usize>], left: usize) -> Option<usize> {
    let mut best: Option<(usize, usize)> = None;
    for (at, (column, lengths)) in columns.iter().zip(open).enumerate() {
        let helped: usize = lengths
            .iter()
            .take_while(|(length, _)| length.saturating_sub(*column) <= left)
            .map(|(_, lines)| *lines)
            .sum();
        let most = best.map_or(0, |(_, most)| most);
        let is_last = at == columns.len() - 1;
        // Prefer letting the last column overflow. In a tie, the later column grows.
        if helped == 0 || helped < most || (most > 0 && is_last && helped < 2 * most) {
            continue;
        }
        best = Some((at, helped));
    }
    best.map(|(at, _)| at)
}

/// Formats a row. After a cell that is too long, the row continues on the next line.
pub(super) fn line(cells: &[(&str, usize)], indent: &str) -> String {
    let mut text = indent.to_owned();
    let mut at = indent.len();
    for (index, (cell, width)) in cells.iter().enumerate() {
        let length = cell.chars().count();
        if index == cells.len() - 1 {
            text.push_str(&format!("{cell:<width$}"));
        } else if length <= *width {
            text.push_str(&format!("{cell:<width$} "));
        } else {
            text.push_str(&format!("{cell}\n{:1$}", "", at + width + 1));
        }
        at += width + 1;
    }
    text
}

/// Lays names out in as many columns as fit.
pub(super) fn columns(names: &[String]) -> String {
    let shared = (2..=8).rev().find_map(|count| shares(names, count));
    let widths = shared.unwrap_or_else(|| vec![WIDTH - 2]);
    let mut text = String::new();
    for row in names.chunks(widths.len()) {
        let cells: Vec<(&str, usize)> = row
            .iter()
            .zip(&widths)
            .map(|(name, width)| (name.as_str(), *width))
            .collect();
        text.push_str(&line(&cells, "  "));
        text.push('\n');
    }
    text
}

fn shares(names: &[String], count: usize) -> Option<Vec<usize>> {
    if names.len() < count {
        return None;
    }
    let mut left = WIDTH - (count - 1 + 2);
    let mut widths = vec![0; count];
    for (index, name) in names.iter().enumerate() {
        let width = &mut widths[index % count];
        if name.len() > *width {
            let more = name.len() - *width;
            if left <= more {
                return None;
            }
            left -= more;
            *width = name.len();
        }
    }
    let share = left / count;
    Some(widths.into_iter().map(|width| width + share).collect())
}

/// Formats the progress line of a download: name, speed, size and duration.
pub(super) fn transfer(name: &str, bytes: u64, time: std::time::Duration) -> String {
    let seconds = time.as_secs_f64().max(0.001);
    let speed = number((bytes as f64 / seconds) as u64);
    let minutes = time.as_secs() / 60;
    let clock = format!("{minutes:02}:{:02}", time.as_secs() % 60);
    let right = format!(" {speed:>5}B/s | {:>5}B {clock:>9}    ", number(bytes));
    let width = WIDTH - right.len();
    format!("{name:<width$.width$}{right}\n")
}
