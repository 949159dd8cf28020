//! Asks the server to test its SMTP relays. Failures become findings in `pd check` and `pd doctor`.

use pd_client::{Client, Error, Typed};
use pd_wire::endpoints;
use pd_wire::rest::analysis::{Check, Finding};
use pd_wire::rest::email_relay::MailRelay;

/// The fix to suggest if the server does not provide one.
const DEFAULT_REMEDY: &str = "check the relay and the network connection to it";

/// The test results for the server's SMTP relays.
pub struct EmailRelays(Vec<MailRelay>);

impl EmailRelays {
    /// Asks the server to test its relays. Only administrators may run the test, so other users get the most recent
    /// results instead. A server without this API is treated as having no relays.
    pub async fn test(client: &Client) -> Result<Self, Error> {
        let test = endpoints::TEST_EMAIL_RELAYS.call();
        let result = match client.many(&test).await {
            Err(Error::Auth { .. }) => client.many(&endpoints::LIST_EMAIL_RELAYS.call()).await,
            other => other,
        };
        match result {
            Ok(relays) => Ok(Self(relays.into_iter().map(Typed::into_inner).collect())),
            Err(Error::NotFound { .. } | Error::PdOnly { .. } | Error::Rejected { .. }) => {
                Ok(Self(Vec::new()))
            }
            Err(error) => Err(error),
        }
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the problem and the suggested fix for each relay that is not accepting email.
    pub fn problems(&self) -> Vec<(&str, &str)> {
        let relays = self.0.iter();
        relays
            .filter_map(|relay| {
                Some((relay.problem.as_deref()?, relay.todo.as_deref().unwrap_or(DEFAULT_REMEDY)))
            })
            .collect()
    }

    /// Whether every relay is failing, which means that no email can be sent.
    pub fn all_fail(&self) -> bool {
        !self.0.is_empty() && self.problems().len() == self.0.len()
    }

    /// Adds a finding for each failing relay to the result of `GET /check`. The findings are problems if all relays
    /// fail, and warnings otherwise.
    pub(crate) fn add_to(&self, check: &mut Check) {
        let problems = self.problems();
        let (severity, count, index) = if self.all_fail() {
            check.ok = false;
            // Problems are listed before warnings.
            ("problem", &mut check.problems, 0)
        } else {
            ("warning", &mut check.warnings, check.findings.len())
        };
        *count += problems.len();
        let findings = problems.iter().map(|(problem, remedy)| Finding {
            severity: severity.to_owned(),
            kind: "mail_relay_refuses".to_owned(),
            summary: format!("an SMTP relay is not accepting email: {problem}; {remedy}"),
            urgencies: vec!["high".to_owned(), "low".to_owned()],
            always: true,
            time_zone: "UTC".to_owned(),
            ..Finding::default()
        });
        check.findings.splice(index..index, findings);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relay_failure_is_only_a_warning_unless_all_relays_fail() {
        let relay =
            |problem: Option<&str>| MailRelay { problem: problem.map(str::to_owned), ..MailRelay::default() };
        let findings = vec![Finding { severity: "warning".to_owned(), ..Finding::default() }];
        let check = Check { ok: true, warnings: 1, findings, ..Check::default() };
        for (relays, ok, problems, warnings, first) in [
            (vec![], true, 0, 1, "warning"),
            (vec![relay(None)], true, 0, 1, "warning"),
            (vec![relay(None), relay(Some("denied"))], true, 0, 2, "warning"),
            (vec![relay(Some("denied"))], false, 1, 1, "problem"),
        ] {
            let mut actual = check.clone();
            EmailRelays(relays).add_to(&mut actual);
            assert_eq!((actual.ok, actual.problems, actual.warnings), (ok, problems, warnings), "{actual:?}");
            assert_eq!(actual.findings[0].severity, first, "{actual:?}");
        }
    }
}
