//! Tests MSR. Its restore is tested in `recovery`.

mod data;
pub(crate) mod lifecycle;
mod removal;
pub(crate) mod storage;
