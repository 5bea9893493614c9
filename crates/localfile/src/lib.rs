//! The files that launchpad keeps on the machine that runs it.

pub mod private;
mod sys;
mod versioned;

pub use sys::{
    create_directories, create_directory, create_new, directory_builder, file_id, file_options,
    is_in_use, make_private, mark_in_use, mode, set_mode,
};
pub use versioned::{parse_json, versioned};

/// Replaces the characters that a file name cannot contain on this system, and control characters.
pub fn valid_name(name: &str) -> String {
    name.replace(
        |it: char| sys::RESERVED.contains(&it) || it.is_control(),
        "_",
    )
}
