//! Redacts messages that are addressed to one user but posted where other people can read them.

use pd_pipeline::notify::transport::{Message, MessageKind, NoticeText};

/// Returns the message without its reply links and sign-in credentials, which anyone in the room could use to act
/// as the recipient.
pub(super) fn read_only(message: &Message) -> Message {
    if message.has_credential {
        let withheld = NoticeText {
            headline: format!("pd does not post sign-in codes for {} in a shared room", message.to.name),
            lines: vec!["Use a code sent by email instead.".to_owned()],
            url: None,
        };
        return Message {
            kind: MessageKind::Notice(withheld),
            has_credential: false,
            text: None,
            ..message.clone()
        };
    }
    let mut redacted = Message { token: None, ..message.clone() };
    redacted.about_mut().iter_mut().for_each(|about| about.reply_url = None);
    // Text rendered from a template already contains the reply links, so replace them there as well.
    let Some(first) = message.about().first() else { return redacted };
    let links = message.about().iter().map(|about| (about.reply_url.clone(), &about.html_url));
    for (reply_link, view_url) in links.chain([(message.reply_url(), &first.html_url)]) {
        if let (Some(text), Some(reply_url)) = (&redacted.text, reply_link) {
            redacted.text = Some(text.replace(&reply_url, view_url).into());
        }
    }
    redacted
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;
    use crate::content::Content;

    #[test]
    fn read_only_message_has_no_reply_links() {
        let text = "https://pd.example.com/a/tokenofone https://pd.example.com/a/tokenofall";
        let templated = Message { text: Some(text.into()), ..fixture::message() };
        for (message, expected) in [
            (fixture::message(), "Details: https://pd.example.com/i/7"),
            (templated, "https://pd.example.com/i/7"),
            (fixture::test_message(Some("123456")), "pd user verify 123456"),
        ] {
            assert!(Content::of(&message).plain(4_000).contains("/a/"));
            let shown = Content::of(&read_only(&message)).plain(4_000);
            assert!(shown.contains(expected) && !shown.contains("/a/"), "{shown}");
        }
    }
}
