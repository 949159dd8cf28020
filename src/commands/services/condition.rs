//! Checks the conditions of event rules and maintenance windows.

use pd_domain::event::expression::Condition;

use crate::error::CliError;
use crate::output::escape;
use crate::session::Session;

/// Warns if the condition probably contains a typo. `owner` names the rule or window that has the condition, such
/// as `the rule backups`.
pub(crate) fn warn(session: &mut Session, owner: &str, source: Option<&str>) {
    if let Some(warning) = compile(source).and_then(|condition| condition.warning()) {
        session.out.warn(&escape(&format!("check the condition of {owner}: {warning}")));
    }
}

/// Validates a condition locally, as the server would. This is needed because a dry run does not send the condition
/// to the server.
pub(super) fn validate(owner: &str, source: Option<&str>) -> Result<(), CliError> {
    let Some(error) = compile(source).and_then(|condition| condition.error().cloned()) else { return Ok(()) };
    let message = format!("invalid condition of {owner}: {} at character {}", error.reason, error.at);
    Err(CliError::rejected(message, error.hint))
}

fn compile(source: Option<&str>) -> Option<Condition> {
    source.filter(|source| !source.trim().is_empty()).map(Condition::new)
}
