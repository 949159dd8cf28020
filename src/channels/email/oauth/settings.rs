//! The `[deliver.email.oauth]` section, which configures how access tokens are obtained.

use std::path::PathBuf;

use pd_base::config::{self, Section, non_empty, path};
use url::Url;

use crate::email::auth::is_loopback;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OAuthSettings {
    pub(super) token_url: Url,
    pub(super) scope: Option<String>,
    pub(super) grant: Grant,
}

/// The credentials that are exchanged for an access token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Grant {
    ClientCredentials {
        client_id: String,
        secret_file: PathBuf,
    },
    /// A refresh token. `secret_file` is `None` for a public client, which has no secret.
    RefreshToken {
        client_id: String,
        secret_file: Option<PathBuf>,
        token_file: PathBuf,
    },
    /// A Google service account, identified by its JSON key file.
    ServiceAccount {
        key_file: PathBuf,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Provider {
    Microsoft,
    Google,
}

impl OAuthSettings {
    /// Parses the section. Returns `None` if it is absent or invalid.
    pub(in crate::email) fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        let provider = section.text("provider", provider);
        let tenant = section.text("tenant", tenant);
        let client_id = section.text("client_id", non_empty);
        let secret_file = section.text("client_secret_file", path);
        let token_file = section.text("refresh_token_file", path);
        let key_file = section.text("service_account_file", path);
        let token_url = section.text("token_url", token_url);
        let scope = section.text("scope", non_empty);
        section.finish();
        if !section.is_present() {
            return None;
        }
        if let Some((key, hint)) = missing_key(section, provider) {
            section.report_key(key, format!("[deliver.email.oauth] needs `{key}`"), hint);
        }
        report_conflicts(section, provider);
        let grant = match (key_file, token_file) {
            (Some(key_file), _) => Grant::ServiceAccount { key_file },
            (None, Some(token_file)) => {
                Grant::RefreshToken { client_id: client_id?, secret_file, token_file }
            }
            (None, None) => Grant::ClientCredentials { client_id: client_id?, secret_file: secret_file? },
        };
        let token_url = token_url.or_else(|| provider?.token_url(tenant.as_deref()))?;
        let scope = scope.or_else(|| provider.map(|provider| provider.scope(&grant).to_owned()));
        Some(Self { token_url, scope, grant })
    }
}

impl Provider {
    fn token_url(self, tenant: Option<&str>) -> Option<Url> {
        let url = match self {
            Self::Microsoft => format!("https://login.microsoftonline.com/{}/oauth2/v2.0/token", tenant?),
            Self::Google => "https://oauth2.googleapis.com/token".to_owned(),
        };
        Url::parse(&url).ok()
    }

    fn scope(self, grant: &Grant) -> &'static str {
        match (self, grant) {
            (Self::Microsoft, Grant::RefreshToken { .. }) => {
                "https://outlook.office.com/SMTP.Send offline_access"
            }
            (Self::Microsoft, _) => "https://outlook.office365.com/.default",
            (Self::Google, _) => "https://mail.google.com/",
        }
    }
}

/// Returns the first required key that is missing, with a hint.
fn missing_key(
    section: &Section<'_, '_>,
    provider: Option<Provider>,
) -> Option<(&'static str, &'static str)> {
    let is_google = provider == Some(Provider::Google);
    if !section.has("provider") && !section.has("token_url") {
        Some(("provider", "expected \"microsoft\" or \"google\"; for another provider, set `token_url`"))
    } else if provider == Some(Provider::Microsoft) && !section.has("tenant") && !section.has("token_url") {
        Some(("tenant", "expected the Directory (tenant) ID of the app registration"))
    } else if section.has("service_account_file") {
        None
    } else if is_google && !section.has("refresh_token_file") {
        Some((
            "service_account_file",
            "Google requires either `service_account_file` or `refresh_token_file`",
        ))
    } else if !section.has("client_id") {
        Some(("client_id", "expected the application's client ID"))
    } else if !section.has("client_secret_file") && (is_google || !section.has("refresh_token_file")) {
        Some(("client_secret_file", "expected a file that contains the application's client secret"))
    } else {
        None
    }
}

fn report_conflicts(section: &Section<'_, '_>, provider: Option<Provider>) {
    if provider == Some(Provider::Google) && section.has("tenant") {
        section.report_key("tenant", "`tenant` is only for Microsoft", "remove it");
    }
    if !section.has("service_account_file") {
        return;
    }
    if provider == Some(Provider::Microsoft) {
        let hint = "set `client_id` and `client_secret_file` instead";
        section.report_key("service_account_file", "`service_account_file` is only for Google", hint);
        return;
    }
    for key in ["client_id", "client_secret_file", "refresh_token_file"] {
        if section.has(key) {
            let message = format!("`{key}` and `service_account_file` cannot be used together");
            section.report_key(key, message, "remove one of them");
        }
    }
}

fn provider(text: &str) -> Result<Provider, String> {
    match text {
        "microsoft" => Ok(Provider::Microsoft),
        "google" => Ok(Provider::Google),
        _ => {
            Err("expected \"microsoft\" or \"google\"; for another provider, set `token_url` instead"
                .to_owned())
        }
    }
}

/// Validates a tenant ID or domain. Only a few characters are allowed, because the value is used as a URL path
/// segment.
fn tenant(text: &str) -> Result<String, String> {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || matches!(character, '-' | '.');
    if text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_allowed) {
        Ok(text.to_owned())
    } else {
        Err("expected a Directory (tenant) ID, or a domain such as \"example.onmicrosoft.com\"".to_owned())
    }
}

fn token_url(text: &str) -> Result<Url, String> {
    let url = config::url(text, "expected the URL of the token endpoint")?;
    if url.scheme() == "https" || url.host_str().is_some_and(is_loopback) {
        Ok(url)
    } else {
        Err("expected an https:// URL, because secrets are sent to it".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use pd_base::config::Reader;

    use super::*;

    /// Parses `keys` and returns the token URL and scope, or the error messages.
    fn describe(keys: &str) -> String {
        let text = format!("oauth = {{ {keys} }}");
        match Reader::new("pd.toml", &text).read(|top| OAuthSettings::read(&mut top.section("oauth"))) {
            Ok(Some(settings)) => format!("{} {}", settings.token_url, settings.scope.unwrap_or_default()),
            Ok(None) => "silently ignored".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn oauth_settings_are_validated_and_completed_with_provider_defaults() {
        let microsoft = "provider = 'microsoft', tenant = 'example.com', client_id = 'id'";
        for (keys, expected) in [
            (
                format!("{microsoft}, client_secret_file = 's'").as_str(),
                "https://login.microsoftonline.com/example.com/oauth2/v2.0/token https://outlook.office365.com/.default",
            ),
            (format!("{microsoft}, refresh_token_file = 'r'").as_str(), "/SMTP.Send offline_access"),
            (
                "provider = 'google', service_account_file = 'k'",
                "https://oauth2.googleapis.com/token https://mail.google.com/",
            ),
            ("", "needs `provider`"),
            ("provider = 'gmail'", "invalid value for `provider`"),
            ("provider = 'microsoft'", "needs `tenant`"),
            ("provider = 'microsoft', tenant = '../x'", "invalid value for `tenant`"),
            ("provider = 'microsoft', tenant = 't'", "needs `client_id`"),
            (microsoft, "needs `client_secret_file`"),
            (format!("{microsoft}, service_account_file = 'k'").as_str(), "only for Google"),
            (
                "provider = 'google', client_id = 'id', client_secret_file = 's'",
                "needs `service_account_file`",
            ),
            ("provider = 'google', client_id = 'id', refresh_token_file = 'r'", "needs `client_secret_file`"),
            ("provider = 'google', client_id = 'id', service_account_file = 'k'", "cannot be used together"),
            ("token_url = 'http://id.example.com/token'", "invalid value for `token_url`"),
        ] {
            let described = describe(keys);
            assert!(described.contains(expected), "{keys}: {described}");
        }
    }
}
