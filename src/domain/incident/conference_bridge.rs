//! The conference call in which responders work on an incident.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::object::validation::{Errors, LABEL_MAX};

const URL_CHARS_MAX: usize = 2_048;

/// A conference call's phone number and URL. Both fields are free text, so that a malformed bridge cannot prevent a
/// page. Validate the URL before linking to it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ConferenceBridge {
    /// A phone number, optionally with an access code: `+1 415-555-1212,,,,1234#`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Arc<str>>,
}

impl ConferenceBridge {
    /// Creates a bridge, or returns `None` if both fields are blank.
    pub fn new(number: Option<&str>, url: Option<&str>) -> Option<Arc<Self>> {
        let [number, url] =
            [number, url].map(|text| text.filter(|text| !text.trim().is_empty()).map(Arc::from));
        (number.is_some() || url.is_some()).then(|| Arc::new(Self { number, url }))
    }

    pub(crate) fn check(&self, errors: &mut Errors) {
        errors.text(
            "conference_bridge.conference_number",
            self.number.as_deref().unwrap_or_default(),
            LABEL_MAX,
        );
        errors.text(
            "conference_bridge.conference_url",
            self.url.as_deref().unwrap_or_default(),
            URL_CHARS_MAX,
        );
    }
}

impl std::fmt::Display for ConferenceBridge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let parts: Vec<&str> = [&self.url, &self.number].into_iter().flatten().map(Arc::as_ref).collect();
        f.write_str(&parts.join(" or "))
    }
}
