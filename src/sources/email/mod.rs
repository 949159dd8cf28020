//! Mail: `collector` keeps what matters of its bytes, `parse` reads them, and `rules` create an event.

mod author;
mod collector;
mod headers;
mod html;
mod parse;
mod rules;
#[cfg(test)]
mod tests;

pub use author::Author;
pub use collector::Collector;
pub(super) use rules::Rules;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Email {
    /// `Message-ID`.
    pub id: Option<String>,
    /// As it is written.
    pub date: Option<String>,
    /// The ids of the mails that it answers or forwards.
    pub references: Vec<String>,
    pub from: Vec<String>,
    /// Those that a mail server noted on delivery, then those of `To` and `Cc`.
    pub to: Vec<String>,
    pub subject: String,
    pub text: String,
    /// The subjects and texts of the mails that are attached. They belong to an alarm, but not to a reply.
    pub attached_text: String,
    /// Names and types.
    pub attachments: Vec<String>,
    pub author: Author,
    /// Number of servers that it has passed.
    pub hops: usize,
}

/// A mail that has passed more servers is in a loop.
const HOPS_MAX: usize = 50;

impl Email {
    /// Why it is in a loop, so that no integration may take it. `own_domain` is that of the mails which this installation sends.
    pub fn in_loop(&self, own_domain: Option<&str>) -> Option<&'static str> {
        let own_end = own_domain.map(|own| format!("@{own}"));
        let is_own =
            |id: &str| id.starts_with("pd-") && own_end.as_ref().is_some_and(|end| id.ends_with(end));
        // Some servers return a mail within their text.
        let returns_own = self.author == Author::Bounce && self.text.split(['<', '>']).any(is_own);
        if self.hops > HOPS_MAX {
            Some("mail loop: too many hops")
        } else if returns_own || self.id.iter().chain(&self.references).any(|id| is_own(id)) {
            Some("mail loop: the email is a page from pd or refers to one")
        } else {
            None
        }
    }

    /// The same when a mail comes again. Some devices give all their mails one id, so everything else counts, too.
    pub fn identity(&self) -> Option<String> {
        let Self { id, date, from, subject, text, attached_text, .. } = self;
        let [id, date] = [id, date].map(|header| header.as_deref().unwrap_or_default());
        (!id.is_empty() || !date.is_empty())
            .then(|| [id, date, &from.join(","), subject, text, attached_text].join("\n"))
    }
}
