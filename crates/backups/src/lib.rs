//! Local storage for backups. A backup is a file of MKE, and other files whose names extend its name.
//! The catalogue of `product` decides which backup is used or removed.
//!
//! | module | contains |
//! |---|---|
//! | `manifest` | the names of the files, and what the manifest records |
//! | `store` | writes backups |
//! | `discard` | the store of rehearsals |
//! | `listing` | finds backups |
//! | `removal` | removes a backup that is not in use |
//! | `verification` | checks and opens a backup |
//! | `proof` | reads a file as an archive |
//! | `raft` | checks the raft log in the archive of a swarm |
//! | `key` | the generated key of a cluster |
//! | `held` | a file that stays readable after it was removed |
//! | `passphrase` | the format of passphrases in files and variables |
//! | `sys` | code that depends on the operating system |
//! | `openpgp` | encrypts and decrypts streams |

mod discard;
mod held;
mod key;
mod listing;
mod manifest;
mod openpgp;
mod passphrase;
mod proof;
mod raft;
mod removal;
mod store;
mod swarm_files;
mod sys;
mod verification;

pub use discard::NullStore;
pub use key::find_key;
pub use listing::list;
pub use manifest::{key_file, record_rename};
pub use passphrase::{MAX_PASSPHRASE_LEN, passphrase_in};
pub use removal::remove;
pub use store::{Protection, open};
pub use verification::{Checked, Unusable, damage, is_unlocked};
