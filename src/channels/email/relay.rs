//! SMTP relays and their credentials.

use std::fmt;
use std::sync::Arc;

use pd_base::config;

use super::oauth::TokenSource;

/// A relay password. It is redacted in debug output.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(String);

impl Password {
    /// Uses the first line of a file as the password. Spaces are not trimmed.
    pub fn from_file_text(text: &str) -> Self {
        Self(text.lines().next().unwrap_or_default().to_owned())
    }

    pub(super) fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(…)")
    }
}

/// Credentials for a relay. They are only sent over TLS or to a loopback address.
#[derive(Clone, Debug)]
pub enum Login {
    Password { user: String, password: Password },
    OAuth { user: String, tokens: Arc<TokenSource> },
}

#[derive(Clone, Debug)]
pub struct Relay {
    /// The relay's URL. With [`config::Security::Opportunistic`], the relay's certificate is verified only if there
    /// are credentials to protect.
    pub url: config::Relay,
    /// The credentials, or `None` if the relay does not require authentication.
    pub login: Option<Login>,
}

impl Relay {
    /// Whether TLS is best effort, meaning that any certificate, or even a plaintext connection, is accepted.
    pub(super) fn is_tls_optional(&self) -> bool {
        self.url.security == config::Security::Opportunistic && self.login.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::Password;

    #[test]
    fn password_is_read_from_first_line_and_redacted_in_debug_output() {
        for text in ["secret ", "secret \n", "secret \r\nrest\n"] {
            let password = Password::from_file_text(text);
            assert_eq!(password.reveal(), "secret ");
            assert_eq!(format!("{password:?}"), "Password(…)");
        }
    }
}
