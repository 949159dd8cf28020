//! How far a client has come, for the report of a session that ends without a mail. It keeps nothing that the client has
//! sent, which may be a password.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Connection,
    Greeting,
    Tls,
    Login,
    Sender,
    Recipient,
    Data,
}

pub(super) struct Progress {
    /// `None`: a mail or a refusal was reported, and no further mail has begun.
    step: Option<Step>,
    /// The latest reply with an error that was not reported.
    error: Option<String>,
}

impl Default for Progress {
    fn default() -> Self {
        Self { step: Some(Step::Connection), error: None }
    }
}

impl Progress {
    pub(super) fn reach(&mut self, step: Step) {
        self.step = Some(step);
    }

    pub(super) fn note_reply(&mut self, reply: &str) {
        if self.step.is_some() && reply.starts_with(['4', '5']) {
            self.error = Some(reply.to_owned());
        }
    }

    pub(super) fn reported(&mut self) {
        (self.step, self.error) = (None, None);
    }

    /// What happened, unless it is known already. `end` is how the session ended.
    pub(super) fn unreported(&self, end: &str, has_certificate: bool) -> Option<String> {
        let step = self.step?;
        let name = match step {
            Step::Connection => "connecting",
            Step::Greeting => "the greeting",
            Step::Tls => "STARTTLS",
            Step::Login => "AUTH",
            Step::Sender => "MAIL",
            Step::Recipient => "RCPT",
            Step::Data => "DATA",
        };
        let error =
            self.error.as_ref().map(|reply| format!("; pd responded with `{reply}`")).unwrap_or_default();
        // A client that insists on TLS leaves here without a word.
        let wants_tls = step == Step::Greeting && !has_certificate;
        let hint = if wants_tls { "; if the client requires STARTTLS, set `[smtp] cert`" } else { "" };
        Some(format!("after {name}, {end}{error}{hint}"))
    }
}
