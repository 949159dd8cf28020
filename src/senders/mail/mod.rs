//! Mail: `collector` keeps what matters of its bytes, `parse` reads them, and `rules` create an event.

mod collector;
mod html;
mod parse;
mod rules;
#[cfg(test)]
mod tests;

pub use collector::Collector;
pub(super) use rules::Rules;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Mail {
    /// `Message-ID`, or else `Date`.
    pub id: Option<String>,
    /// The ids of the mails that it answers or forwards.
    pub references: Vec<String>,
    pub from: Vec<String>,
    /// Those that a mail server noted on delivery, then those of `To` and `Cc`.
    pub to: Vec<String>,
    pub subject: String,
    pub text: String,
    /// Names and types.
    pub attachments: Vec<String>,
    pub author: Author,
    /// Number of servers that it has passed.
    pub hops: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Author {
    /// Nothing says that it is not a person.
    #[default]
    Person,
    /// A program, by itself: cron and most monitoring.
    Program,
    AutomaticReply,
    Bounce,
}

/// A mail that has passed more servers is in a loop.
const HOPS_MAX: usize = 50;

impl Mail {
    /// Why it must open nothing. `own_domain` is that of the mails which this installation sends.
    pub(crate) fn unwanted(&self, own_domain: Option<&str>) -> Option<&'static str> {
        let is_own = |id: &String| {
            id.starts_with("pd-") && own_domain.is_some_and(|own| id.ends_with(&format!("@{own}")))
        };
        match self.author {
            Author::Bounce => Some("a bounce"),
            Author::AutomaticReply => Some("an automatic reply"),
            _ if self.hops > HOPS_MAX => Some("a loop: it has passed too many servers"),
            _ if self.id.iter().chain(&self.references).any(is_own) => {
                Some("a loop: it is a page, or follows from one")
            }
            Author::Person | Author::Program => None,
        }
    }

    /// The same when a mail comes again. Some devices give all their mails one id, so the content counts, too.
    pub fn identity(&self) -> Option<String> {
        self.id.as_ref().map(|id| format!("{id}\n{}\n{}", self.subject, self.text))
    }
}
