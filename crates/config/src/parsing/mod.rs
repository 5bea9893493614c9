//! Parsers: from bytes to the document tree, and from strings to flags.

pub(crate) mod encoding;
pub(crate) mod flags;
pub(crate) mod parse;
