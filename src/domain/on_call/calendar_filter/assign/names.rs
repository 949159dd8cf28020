//! Finds the parts of a title that may name the absent person.

use super::{Assigner, ClassifiedEvent};
use crate::id::UserId;
use crate::on_call::calendar_filter::title::{self, Title, Word};
use crate::on_call::calendar_filter::{TimeOffKind, vocabulary};

/// A part of a title that may be a name.
pub(super) struct Name<'a> {
    pub(super) words: &'a [Word],
    /// The users that the name could refer to.
    pub(super) users: Vec<UserId>,
    pub(super) starts_title: bool,
    /// Whether the name shares its segment with other words, as `rental` does in `Vacation rental`.
    pub(super) is_in_phrase: bool,
}

impl Name<'_> {
    fn is_convincing(&self) -> bool {
        !self.users.is_empty() || title::is_full_name(self.words)
    }
}

impl Assigner<'_> {
    /// Returns the possible names in the first segment of the title that plausibly names someone. Falls back to the
    /// first segment that has any possible name.
    pub(super) fn names<'e>(&self, classified: &ClassifiedEvent<'e>) -> Vec<Name<'e>> {
        let title: &'e Title = classified.title;
        // Only look for a name inside a phrase if the event is labeled as time off. `May Day` does not refer to the
        // user May, but `May day off` does.
        let has_label = classified.is_leave()
            || matches!(
                classified.kind,
                Ok(TimeOffKind::Holiday | TimeOffKind::PublicHoliday | TimeOffKind::OutOfOffice)
            );
        let mut fallback = Vec::new();
        for (index, segment) in title.segments.iter().enumerate() {
            let stand_in = title::stand_in_position(segment);
            if stand_in.is_some() && index > 0 {
                break;
            }
            let segment = &segment[..stand_in.unwrap_or(segment.len())];
            let is_type = index == 0 && title.has_type_prefix;
            let is_user = !segment.is_empty() && !self.directory.named(segment).is_empty();
            let mut parts = match (is_user, has_label) {
                (false, _) if is_type => Vec::new(),
                (false, true) => title::possible_names(segment),
                _ => vec![title::without_date(segment)],
            };
            // In `Ann OOO, Bob` only Ann is off, unlike in `Ann and Bob OOO`.
            let has_conjunction = vocabulary::contains(segment, vocabulary::CONJUNCTIONS);
            if !has_conjunction || stand_in.is_some() {
                parts.truncate(1);
            }
            if title::ends_with_other_name(segment, &parts) {
                parts.pop();
            }
            let parts = parts.into_iter().flat_map(|words| {
                // Do not split an HR tool's title into a list of names, because these tools create a separate event
                // for each person.
                if title.is_from_hr_tool() { vec![words] } else { self.split_list(words, has_conjunction) }
            });
            let names = parts.filter(|words| !words.is_empty()).map(|words| Name {
                words,
                users: self.directory.named(words),
                starts_title: index == 0 && std::ptr::eq(words.as_ptr(), segment.as_ptr()),
                is_in_phrase: words.len() < segment.len(),
            });
            let names: Vec<Name<'e>> = names.collect();
            // The absent person is the first one whose name makes up a whole segment, such as Zed in
            // `Sick leave: Zed (Ann Lee)`.
            let stands_alone = index > 0
                && has_label
                && !title.has_amount()
                && matches!(&names[..], [name] if name.words.len() == segment.len() && title::is_capitalized(&name.words[0]));
            // In `Zed OOO (Ann)` and `Zed - OOO - Ann`, Zed is the absent person, and Ann is probably the person to
            // contact.
            let is_followed_by_leave =
                title.segments.get(1).is_some_and(|next| title::possible_names(next).is_empty());
            let is_subject = classified.is_leave()
                && !title.is_from_hr_tool()
                && names.first().is_some_and(|name| {
                    name.starts_title
                        && (name.is_in_phrase || is_followed_by_leave)
                        && title::is_capitalized(&name.words[0])
                });
            if names.iter().any(Name::is_convincing) || stands_alone || is_subject {
                return names;
            }
            if fallback.is_empty() {
                fallback = names;
            }
            if stand_in.is_some() {
                break;
            }
        }
        fallback
    }

    /// Splits a comma-separated list of names. `Ann, Bob` names two users, whereas `Lee, Ann` is one person's name.
    /// `Martin, Sam` is not split, because it may be the name of someone other than the user Martin.
    fn split_list<'w>(&self, words: &'w [Word], has_conjunction: bool) -> Vec<&'w [Word]> {
        let items: Vec<&[Word]> = words.chunk_by(|_, next| !next.follows_comma).collect();
        let is_user = |name: &[Word]| !self.directory.named(name).is_empty();
        let is_list = match items[..] {
            [first, second] => is_user(first) && (is_user(second) || has_conjunction),
            [first, ..] => is_user(first),
            [] => false,
        };
        if is_list && !is_user(words) { items } else { vec![words] }
    }
}
