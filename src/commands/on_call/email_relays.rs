//! Has the server test its mail relays; failures become findings of `pd check` and `pd doctor`.

use pd_client::{Client, Error, Typed};
use pd_wire::endpoints;
use pd_wire::rest::analysis::{Check, Finding};
use pd_wire::rest::email_relay::MailRelay;

/// The remedy if the server names none.
const DEFAULT_REMEDY: &str = "check the relay and the network connection to it";

/// Test results of the relays.
pub struct EmailRelays(Vec<MailRelay>);

impl EmailRelays {
    /// Has the server test its relays. Only administrators may do that; other users get the latest results. A server
    /// without this API counts as having no relays.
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

    /// Reason and remedy of each relay that accepts no mail.
    pub fn problems(&self) -> Vec<(&str, &str)> {
        let relays = self.0.iter();
        relays
            .filter_map(|relay| {
                Some((relay.problem.as_deref()?, relay.todo.as_deref().unwrap_or(DEFAULT_REMEDY)))
            })
            .collect()
    }

    /// Whether all relays fail, so that no mail leaves.
    pub fn all_fail(&self) -> bool {
        !self.0.is_empty() && self.problems().len() == self.0.len()
    }

    /// Adds findings to the result of `GET /check`: a problem if all relays fail, otherwise a warning.
    pub(crate) fn add_to(&self, check: &mut Check) {
        let problems = self.problems();
        let (severity, count, at) = if self.all_fail() {
            check.ok = false;
            // Problems come first.
            ("problem", &mut check.problems, 0)
        } else {
            ("warning", &mut check.warnings, check.findings.len())
        };
        *count += problems.len();
        let found = problems.iter().map(|(problem, todo)| Finding {
            severity: severity.to_owned(),
            kind: "mail_relay_refuses".to_owned(),
            summary: format!("an SMTP relay is not accepting email: {problem}; {todo}"),
            urgencies: vec!["high".to_owned(), "low".to_owned()],
            always: true,
            time_zone: "UTC".to_owned(),
            ..Finding::default()
        });
        check.findings.splice(at..at, found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_that_refuses_is_found_and_the_last_one_is_a_problem() {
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
            let mut found = check.clone();
            EmailRelays(relays).add_to(&mut found);
            assert_eq!((found.ok, found.problems, found.warnings), (ok, problems, warnings), "{found:?}");
            assert_eq!(found.findings[0].severity, first, "{found:?}");
        }
    }
}
