//! Notices about signing in.

use pd_domain::id::UserId;
use pd_domain::user::User;

use super::Writer;
use crate::notify::transport::NoticeText;

impl Writer<'_> {
    pub(super) fn code(&self, user: UserId, nonce: u64) -> NoticeText {
        let line = "Type the code, or open the link: once, within 10 minutes. If you have not asked for it, do nothing.";
        NoticeText {
            headline: format!("Sign in to pd with {}", self.context.keyring.short_code(user, nonce)),
            lines: vec![line.to_owned()],
            url: Some(self.link(user, nonce)),
        }
    }

    pub(super) fn invitation(&self, user: UserId, nonce: u64, by: Option<UserId>) -> NoticeText {
        let by = by.map_or("Your team".into(), |by| self.name::<User>(by));
        let line = "pd pages whoever is on call. The link signs you in: once, within a week. Then add your telephone, and send \
                    yourself a test page.";
        NoticeText {
            headline: format!("{by} invites you to pd"),
            lines: vec![line.to_owned()],
            url: Some(self.link(user, nonce)),
        }
    }

    fn link(&self, user: UserId, nonce: u64) -> String {
        self.context.links.of(&self.context.keyring.sign_in_path(user, nonce))
    }
}

pub(super) fn guessed() -> NoticeText {
    let line = "They have not got in. That code cannot be typed any more, but its link still works. `pd session list` shows where \
                you are signed in.";
    NoticeText {
        headline: "Somebody has tried wrong codes to sign in to pd as you".to_owned(),
        lines: vec![line.to_owned()],
        url: None,
    }
}
