//! Local storage for backups. A backup is a file of MKE, and other files whose names extend its name.
//!
//! | module | contains |
//! |---|---|
//! | `manifest` | the names of the files, and what the manifest records |
//! | `store` | writes backups |
//! | `discard` | the store of rehearsals |
//! | `listing` | finds the backups of a cluster |
//! | `retention` | removes old backups |
//! | `verification` | checks and opens a backup |
//! | `passphrase` | the format of key and passphrase files |
//! | `sys` | code that depends on the operating system |
//! | `openpgp` | encrypts and decrypts streams |

mod discard;
mod listing;
mod manifest;
mod openpgp;
mod passphrase;
mod retention;
mod store;
mod sys;
mod verification;

pub use discard::NullStore;
pub use listing::{Listed, list};
pub use manifest::key_file;
pub use passphrase::{MAX_PASSPHRASE_LEN, passphrase_in};
pub use retention::{Fate, after_backup, before_backup, remove};
pub use store::open;
pub use verification::{Checked, Unusable};
