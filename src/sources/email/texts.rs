//! The parts of an email that filters and parsers see. A part can have several versions, and a pattern matches if it
//! matches any of them.

use pd_base::integration::settings::Part;
use pd_domain::object::fold_name;
use pd_domain::service::address_spellings;

use super::Email;

pub(super) struct Texts {
    subject: Vec<String>,
    body: Vec<String>,
    from: Vec<String>,
}

impl Texts {
    /// Has one version of each part.
    pub(super) fn as_sent(email: &Email) -> Self {
        Self {
            subject: vec![email.subject.clone()],
            body: vec![email.body()],
            from: vec![email.from.join("\n")],
        }
    }

    /// Also has the body's HTML version, and the other spellings of the senders' addresses.
    pub(super) fn as_displayed(email: &Email) -> Self {
        let mut texts = Self::as_sent(email);
        if !email.displayed_text.is_empty() {
            // It comes first, so that a value is not extracted from markup.
            texts.body.insert(0, email.displayed_text.clone());
        }
        texts.from.extend(email.from.iter().flat_map(|address| address_spellings(&fold_name(address))));
        texts
    }

    /// Also has flowed text as it was wrapped. A sender may declare flowed text, and still leave a space at the end
    /// of a real line.
    pub(super) fn all(email: &Email) -> Self {
        let mut texts = Self::as_displayed(email);
        if email.unwrapped_body.is_some() {
            texts.body.push(email.wrapped_body());
        }
        texts
    }

    /// Has only the text that a reader sees on opening the email.
    pub(super) fn visible(email: &Email) -> Self {
        Self { body: email.visible_texts.clone(), ..Self::as_displayed(email) }
    }

    pub(super) fn without_body(email: &Email) -> Self {
        Self { body: vec![String::new()], ..Self::as_displayed(email) }
    }

    pub(super) fn of(&self, part: Part) -> &[String] {
        match part {
            Part::Subject => &self.subject,
            Part::Body => &self.body,
            Part::FromAddresses => &self.from,
        }
    }
}
