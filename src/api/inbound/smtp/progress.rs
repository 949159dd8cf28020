//! Tracks how far a client got, so that a session that ends without an email can be reported. No client input is
//! stored, because it could contain a password.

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
    /// The last step that the client reached. It is reset to `None` once an email or a rejection has been reported,
    /// and stays `None` until the client starts another email.
    step: Option<Step>,
    /// The latest error reply that has not been reported.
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
        self.step = None;
        self.error = None;
    }

    /// Describes how far the session got, or returns `None` if its outcome was already reported. `end` describes
    /// how the session ended.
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
        // A client that requires TLS disconnects at this point without an explanation.
        let wants_tls = step == Step::Greeting && !has_certificate;
        let hint = if wants_tls { "; if the client requires STARTTLS, set `[smtp] cert`" } else { "" };
        Some(format!("after {name}, {end}{error}{hint}"))
    }
}
