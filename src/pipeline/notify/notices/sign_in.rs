//! Notices about signing in.

use pd_domain::id::UserId;
use pd_domain::user::User;

use super::Writer;
use crate::notify::transport::NoticeText;

impl Writer<'_> {
    pub(super) fn code(&self, user: UserId, nonce: u64) -> NoticeText {
        let line = "Enter the code or open the link. It works once and expires in 10 minutes. If you did not \
             request it, ignore this message.";
        NoticeText {
            headline: format!("Sign in to pd with {}", self.context.keyring.short_code(user, nonce)),
            lines: vec![line.to_owned()],
            url: Some(self.link(user, nonce)),
        }
    }

    pub(super) fn invitation(&self, user: UserId, nonce: u64, by: Option<UserId>) -> NoticeText {
        let by = by.map_or("Your team".into(), |by| self.name::<User>(by));
        let line = "pd is your team's on-call alerting tool. Use the link to sign in, then add a contact method \
             and send yourself a test page. The link works once and expires in a week.";
        NoticeText {
            headline: format!("{by} invited you to pd"),
            lines: vec![line.to_owned()],
            url: Some(self.link(user, nonce)),
        }
    }

    pub(super) fn address_changed(&self, by: Option<UserId>) -> NoticeText {
        let by = by.map_or("An administrator".into(), |by| self.name::<User>(by));
        NoticeText {
            headline: format!("This address no longer receives pd sign-in codes for {}", self.to.name),
            lines: vec![format!(
                "{by} changed or removed it. If you did not expect this, contact your pd administrator."
            )],
            url: None,
        }
    }

    pub(super) fn sso_linked(&self) -> NoticeText {
        let line = "It can now be used to sign in as you. If this was not you, unlink it on your profile page, sign out \
                    your other devices there, and contact your pd administrator.";
        NoticeText {
            headline: "An SSO account was linked to your pd user".to_owned(),
            lines: vec![line.to_owned()],
            url: Some(self.context.links.url("/app/me")),
        }
    }

    pub(super) fn push_removed(&self) -> NoticeText {
        let line = "The device's session expired, or was revoked because you have too many sessions. To receive \
             pages on it again, sign in on that device and turn on push.";
        NoticeText {
            headline: "pd turned off push notifications on one of your devices".to_owned(),
            lines: vec![line.to_owned()],
            url: Some(self.context.links.url("/app/me")),
        }
    }

    fn link(&self, user: UserId, nonce: u64) -> String {
        self.context.links.url(&self.context.keyring.sign_in_path(user, nonce))
    }
}

pub(super) fn code_guessed() -> NoticeText {
    let line = "The attempts failed. That code has been disabled, but the link sent with it still works. Run `pd \
         session list` to see where you are signed in.";
    NoticeText {
        headline: "Someone tried to sign in to pd as you with incorrect codes".to_owned(),
        lines: vec![line.to_owned()],
        url: None,
    }
}
