//! Support for per-host commands outside a run: host selection, connections and results.
//!
//! | module | contents |
//! |---|---|
//! | `selection` | host selection |
//! | `reach` | host handles and operating system detection |
//! | `parallel` | sequential or concurrent execution, and Ctrl-C handling |
//! | `live` | the progress line on a terminal |
//! | `transfer` | code shared by `upload` and `download` |
//! | `results` | per-host results as text, JSON and an exit status |
//! | `record` | the stored record of `exec` and `upload` |
//! | `writer` | asynchronous writes to stdout and stderr |

mod live;
pub(crate) mod parallel;
pub(crate) mod reach;
pub(crate) mod record;
pub(crate) mod results;
pub(crate) mod selection;
pub(crate) mod transfer;
pub(crate) mod writer;
