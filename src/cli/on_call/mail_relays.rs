//! Has the server test its mail relays; failures become findings of `pd check` and `pd doctor`.

use http::Method;
use pd_client::{Client, Error, Request};
use serde_json::{Value, json};

use crate::incidents::view::{items, text};

/// The remedy if the server names none.
const DEFAULT_REMEDY: &str = "check the relay and the network to it";

/// Test results of the relays.
pub(crate) struct MailRelays(Vec<Value>);

impl MailRelays {
    /// Has the server test its relays. Only administrators may do that; other users get the latest results. A server
    /// without this API counts as having no relays.
    pub(crate) async fn test(client: &Client) -> Result<Self, Error> {
        let test = Request::command(Method::POST, "/mail_relays/test", json!({}));
        let answer = match client.send(&test).await {
            Err(Error::Auth { .. }) => client.send(&Request::get("/mail_relays")).await,
            answered => answered,
        };
        match answer {
            Ok(answer) => {
                let body: Value = answer.json()?;
                Ok(Self(items(&body["mail_relays"]).cloned().collect()))
            }
            Err(Error::NotFound { .. } | Error::PdOnly { .. } | Error::Refused { .. }) => {
                Ok(Self(Vec::new()))
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Reason and remedy of each relay that accepts no mail.
    pub(crate) fn problems(&self) -> Vec<(&str, &str)> {
        let refuse = self.0.iter().filter(|relay| relay["problem"].is_string());
        refuse
            .map(|relay| (text(&relay["problem"]), relay["todo"].as_str().unwrap_or(DEFAULT_REMEDY)))
            .collect()
    }

    /// Whether all relays fail, so that no mail leaves.
    pub(crate) fn all_fail(&self) -> bool {
        !self.0.is_empty() && self.problems().len() == self.0.len()
    }

    /// Adds findings to the result of `GET /check`: a problem if all relays fail, otherwise a warning.
    pub(crate) fn add_to(&self, check: &mut Value) {
        let problems = self.problems();
        if problems.is_empty() {
            return;
        }
        let (severity, count) =
            if self.all_fail() { ("problem", "problems") } else { ("warning", "warnings") };
        let found = problems.iter().map(|(problem, todo)| {
            json!({
                "severity": severity, "type": "mail_relay_refuses", "subject": null, "level": null,
                "summary": format!("a mail relay takes no mail: {problem}; {todo}"),
                "urgencies": ["high", "low"], "always": true, "spans": [], "more_spans": 0, "time_zone": "UTC",
            })
        });
        let found: Vec<Value> = found.collect();
        check[count] = (check[count].as_u64().unwrap_or_default() + found.len() as u64).into();
        if self.all_fail() {
            check["ok"] = false.into();
        }
        if let Some(findings) = check["findings"].as_array_mut() {
            // Problems come first.
            let at = if self.all_fail() { 0 } else { findings.len() };
            findings.splice(at..at, found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_that_refuses_is_found_and_the_last_one_is_a_problem() {
        let relay = |problem: Option<&str>| json!({"url": "smtp://mx:25", "problem": problem});
        let check = json!({"ok": true, "problems": 0, "warnings": 1, "findings": [{"severity": "warning"}]});
        for (relays, ok, problems, warnings, first) in [
            (vec![], true, 0, 1, "warning"),
            (vec![relay(None)], true, 0, 1, "warning"),
            (vec![relay(None), relay(Some("denied"))], true, 0, 2, "warning"),
            (vec![relay(Some("denied"))], false, 1, 1, "problem"),
        ] {
            let mut found = check.clone();
            MailRelays(relays).add_to(&mut found);
            assert_eq!(found["ok"], ok, "{found}");
            assert_eq!(
                (&found["problems"], &found["warnings"]),
                (&json!(problems), &json!(warnings)),
                "{found}"
            );
            assert_eq!(found["findings"][0]["severity"], first, "{found}");
        }
    }
}
