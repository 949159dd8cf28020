//! Checks the conditions of event rules and maintenance windows.

use pd_domain::event::expression::Condition;

use crate::error::CliError;
use crate::output::escape;
use crate::session::Session;

/// Warns of a probable typo. `owner` is, for example, `the rule backups`.
pub(crate) fn warn(session: &mut Session, owner: &str, source: Option<&str>) {
    if let Some(warning) = compile(source).and_then(|condition| condition.warning()) {
        session.out.warn(&escape(&format!("check the condition of {owner}: {warning}")));
    }
}

/// Rejects what the server would reject. A dry run does not ask it.
pub(super) fn validate(owner: &str, source: Option<&str>) -> Result<(), CliError> {
    let Some(error) = compile(source).and_then(|condition| condition.error().cloned()) else { return Ok(()) };
    let message = format!("invalid condition of {owner}: {} at character {}", error.reason, error.at);
    Err(CliError::rejected(message, error.hint))
}

fn compile(source: Option<&str>) -> Option<Condition> {
    source.filter(|source| !source.trim().is_empty()).map(Condition::new)
}
