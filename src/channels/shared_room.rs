//! Messages to one user that others read, too.

use pd_pipeline::notify::transport::{Message, MessageKind, NoticeText};

/// The message without any way to reply or sign in, which everybody in the room could use in the recipient's name.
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
    let mut shown = Message { token: None, ..message.clone() };
    shown.about_mut().iter_mut().for_each(|about| about.reply_url = None);
    // A template has written the links already.
    let Some(first) = message.about().first() else { return shown };
    let each = message.about().iter().map(|about| (about.reply_url.clone(), &about.html_url));
    for (acting, reading) in each.chain([(message.reply_url(), &first.html_url)]) {
        if let (Some(text), Some(acting)) = (&shown.text, acting) {
            shown.text = Some(text.replace(&acting, reading).into());
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;
    use crate::content::Content;

    #[test]
    fn no_link_acts() {
        let text = "https://pd.example.com/a/tokenofone https://pd.example.com/a/tokenofall";
        let templated = Message { text: Some(text.into()), ..fixture::message() };
        for (message, kept) in [
            (fixture::message(), "Details: https://pd.example.com/i/7"),
            (templated, "https://pd.example.com/i/7"),
            (fixture::test_message(Some("123456")), "pd user verify 123456"),
        ] {
            assert!(Content::of(&message).plain(4_000).contains("/a/"));
            let shown = Content::of(&read_only(&message)).plain(4_000);
            assert!(shown.contains(kept) && !shown.contains("/a/"), "{shown}");
        }
    }
}
