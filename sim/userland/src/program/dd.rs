//! `dd`, which never reads past the requested number of blocks.

use bytes::Bytes;

use super::coreutils::{Coreutils, usage};
use super::{Invocation, Program};
use fleet::open::{Mode, Opened};
use fleet::pipe::WriteError;
use fleet::stream::Reader;

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "dd",
    run: |invocation| Box::pin(dd(invocation)),
}];

/// The parsed command line.
struct Args {
    source: Option<String>,
    target: Option<String>,
    block: usize,
    count: Option<usize>,
    is_quiet: bool,
    fills_blocks: bool,
}

/// Counts of the full blocks, partial blocks and bytes copied.
#[derive(Default)]
struct Moved {
    whole: usize,
    partial: usize,
    bytes: usize,
}

async fn dd(invocation: &mut Invocation) -> u8 {
    let args = match read(invocation) {
        Ok(args) => args,
        Err(status) => return status,
    };
    let source = match &args.source {
        None => invocation.stdin.clone(),
        Some(operand) => {
            let path = invocation.path(operand);
            match invocation.opener().read(&path) {
                Ok(Opened::Stream(reader)) => reader,
                Ok(Opened::Descriptor(_)) => invocation.stdin.clone(),
                Err(errno) => return failed(invocation, operand, &errno.to_string()),
            }
        }
    };
    let target = match &args.target {
        None => None,
        Some(operand) => {
            let path = invocation.path(operand);
            match invocation.opener().write(&path, Mode::Truncate) {
                Ok(Opened::Stream(writer)) => Some((operand.clone(), writer)),
                Ok(Opened::Descriptor(_)) => None,
                Err(errno) => return failed(invocation, operand, &errno.to_string()),
            }
        }
    };
    let mut moved = Moved::default();
    let mut status = 0;
    while let Some(wanted) = next(&args, &moved) {
        let piece = match args.source.is_some() || args.fills_blocks {
            true => read_block(&source, wanted).await,
            false => source.read(wanted).await,
        };
        let Ok(piece) = piece else {
            status = 1;
            break;
        };
        if piece.is_empty() {
            break;
        }
        moved.bytes += piece.len();
        match args.block {
            1 => moved.whole += piece.len(),
            block if piece.len() == block => moved.whole += 1,
            _ => moved.partial += 1,
        }
        match &target {
            None => {
                invocation.print_bytes(&piece);
                invocation.flush().await;
            }
            Some((operand, writer)) => {
                if let Err(WriteError::Errno(errno)) = writer.write(&piece).await {
                    let text = invocation.coreutils.dd_write(operand, errno);
                    invocation.error(&text);
                    status = 1;
                    break;
                }
            }
        }
    }
    if !args.is_quiet {
        tell(invocation, &moved);
    }
    status
}

/// Reads a full block, or less at the end of the file.
async fn read_block(source: &Reader, wanted: usize) -> std::io::Result<Bytes> {
    let first = source.read(wanted).await?;
    if first.is_empty() || first.len() == wanted {
        return Ok(first);
    }
    let mut block = first.to_vec();
    while block.len() < wanted {
        let more = source.read(wanted - block.len()).await?;
        if more.is_empty() {
            break;
        }
        block.extend_from_slice(&more);
    }
    Ok(block.into())
}

/// Returns the size of the next read. One-byte blocks are batched, which does not change the result.
fn next(args: &Args, moved: &Moved) -> Option<usize> {
    let left = match args.count {
        None => usize::MAX,
        Some(count) => count.saturating_sub(moved.whole + moved.partial),
    };
    match (left, args.block) {
        (0, _) => None,
        (left, 1) => Some(left.min(64 << 10)),
        (_, block) => Some(block),
    }
}

fn failed(invocation: &mut Invocation, operand: &str, why: &str) -> u8 {
    invocation.error(&format!("failed to open '{operand}': {why}"));
    1
}

fn tell(invocation: &mut Invocation, moved: &Moved) {
    let Moved {
        whole,
        partial,
        bytes,
    } = moved;
    invocation.complain(&format!("{whole}+{partial} records in"));
    invocation.complain(&format!("{whole}+{partial} records out"));
    let unit = if *bytes == 1 { "byte" } else { "bytes" };
    let sizes = sizes(*bytes);
    invocation.complain(&format!(
        "{bytes} {unit}{sizes} copied, 0.001 s, {bytes}.0 kB/s"
    ));
}

/// Formats a byte count for the summary: in decimal units (`2.0 kB`) from 1000 bytes, and also in binary
/// units (`2.0 KiB`) from 1024 bytes.
fn sizes(bytes: usize) -> String {
    let scaled = |base: f64, units: [&str; 4]| {
        let mut value = bytes as f64;
        let mut unit = "";
        for next in units {
            if value < base {
                break;
            }
            (value, unit) = (value / base, next);
        }
        match value {
            _ if unit.is_empty() => None,
            value if value < 9.95 => Some(format!("{value:.1} {unit}")),
            value => Some(format!("{value:.0} {unit}")),
        }
    };
    let decimal = scaled(1000.0, ["kB", "MB", "GB", "TB"]);
    let binary = scaled(1024.0, ["KiB", "MiB", "GiB", "TiB"]);
    match (decimal, binary) {
        (Some(decimal), Some(binary)) => format!(" ({decimal}, {binary})"),
        (Some(decimal), None) => format!(" ({decimal})"),
        _ => String::new(),
    }
}

fn read(invocation: &mut Invocation) -> Result<Args, u8> {
    let mut args = Args {
        source: None,
        target: None,
        block: 512,
        count: None,
        is_quiet: false,
        fills_blocks: false,
    };
    for argument in invocation.arguments.clone() {
        let Some((name, value)) = argument.split_once('=') else {
            return Err(strange(invocation, &argument));
        };
        let number = || size(value);
        match name {
            "if" => args.source = Some(value.to_owned()),
            "of" => args.target = Some(value.to_owned()),
            "bs" | "count" => match number() {
                Some(number) if name == "count" => args.count = Some(number),
                Some(number) if number > 0 => args.block = number,
                _ => {
                    let text = invocation.coreutils.dd_number(value);
                    invocation.error(&text);
                    return Err(1);
                }
            },
            "status" => args.is_quiet = value == "none",
            "iflag" if value == "fullblock" => args.fills_blocks = true,
            _ if OTHER.contains(&name) => return Err(invocation.not_simulated(&argument)),
            _ => return Err(strange(invocation, &argument)),
        }
    }
    Ok(args)
}

/// Operands of the real `dd` that are not simulated.
const OTHER: [&str; 9] = [
    "cbs", "conv", "ibs", "iflag", "obs", "oflag", "seek", "skip", "iseek",
];

/// Reports an unrecognised operand.
fn strange(invocation: &mut Invocation, argument: &str) -> u8 {
    if invocation.coreutils == Coreutils::Gnu {
        return invocation.misused(&format!("unrecognized operand '{argument}'"));
    }
    if argument.starts_with('-')
        && let Some(status) = usage::unknown(invocation, argument)
    {
        return status;
    }
    invocation.error(&format!("Unrecognized operand '{argument}'"));
    1
}

/// Reads a number with a unit: `4k`, `1M`, `10kB`.
fn size(text: &str) -> Option<usize> {
    let digits = text.find(|char: char| !char.is_ascii_digit());
    let (number, unit) = text.split_at(digits.unwrap_or(text.len()));
    let factor = match unit {
        "" | "c" => 1,
        "w" => 2,
        "b" => 512,
        "kB" => 1000,
        "k" | "K" | "KiB" => 1 << 10,
        "MB" => 1_000_000,
        "M" | "MiB" => 1 << 20,
        "G" | "GiB" => 1 << 30,
        _ => return None,
    };
    number.parse::<usize>().ok()?.checked_mul(factor)
}
