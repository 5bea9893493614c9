//! The sudo passwords that outlive a connection.

use product::run::connect::Connecting;
use rig::sudo::SudoPasswords;
use secrecy::SecretString;

/// The sudo passwords of this process. A command may connect several times, but must neither ask
/// again nor retry a rejected password.
#[derive(Clone, Default)]
pub struct Sudo {
    pub(crate) typed: Option<SecretString>,
    passwords: SudoPasswords,
}

impl Sudo {
    /// Adds the passwords to the settings for host handles.
    pub(crate) fn add_to(&self, connecting: Connecting) -> Connecting {
        if let Some(typed) = &self.typed {
            connecting.redactor.add(typed);
        }
        Connecting {
            sudo_password: self.typed.clone(),
            sudo_passwords: self.passwords.clone(),
            ..connecting
        }
    }
}
