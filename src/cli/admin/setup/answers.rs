//! Checks and parses the answers to the questions of `pd setup`.

use pd_base::address;
use pd_base::integration::IntegrationKind;
use pd_commands::error::CliError;
use pd_commands::output::escape;
use pd_commands::time_args;
use pd_wire::configuration::User;
use pd_wire::configuration::seconds::{DAY, WEEK};

pub(super) fn require_unused_name(name: &str, taken: &[&String]) -> anyhow::Result<String> {
    if taken.iter().any(|other| other.to_lowercase() == name.to_lowercase()) {
        return Err(
            CliError::usage(format!("`{}` already exists", escape(name)), "choose another name").into()
        );
    }
    Ok(name.to_owned())
}

pub(super) fn with_paging_method(mut user: User, answer: &str) -> anyhow::Result<User> {
    if answer.starts_with(['+', '0']) {
        address::phone(answer, None)?;
        user.add_high_urgency_methods(Some(answer), None);
    } else if answer.contains('@') && !answer.contains("://") {
        if !answer.eq_ignore_ascii_case(&user.email) {
            anyhow::bail!(CliError::usage(
                format!("email pages go to {}", escape(&user.email)),
                "press Enter to use that address; you can add another later with `pd user contact add`"
            ));
        }
    } else if !answer.replace('-', "").eq_ignore_ascii_case("email") {
        user.add_high_urgency_methods(None, Some(&address::url(answer)?));
    }
    Ok(user)
}

/// Parses a shift length. Returns the length in seconds, and whether only working days count.
pub(super) fn parse_shift_length(answer: &str) -> anyhow::Result<(u64, bool)> {
    Ok(match answer.to_lowercase().trim_start_matches("a ") {
        "week" | "weekly" => (WEEK, false),
        "day" | "daily" => (DAY, false),
        words if words.starts_with("work") => (DAY, true),
        other => (parse_seconds(other)?, false),
    })
}

pub(super) fn parse_seconds(answer: &str) -> anyhow::Result<u64> {
    Ok(time_args::length(answer)
        .map_err(|hint| CliError::usage(format!("invalid duration `{}`", escape(answer)), hint))?
        .as_secs())
}

pub(super) fn parse_source_kind(answer: &str) -> anyhow::Result<IntegrationKind> {
    let kind: IntegrationKind = answer
        .parse()
        .map_err(|hint| CliError::usage(format!("unknown alert source `{}`", escape(answer)), hint))?;
    if kind == IntegrationKind::Email {
        return Err(CliError::usage(
            "an email integration requires its own address",
            "choose another alert source for now, and add email later (see `pd integration add --help`)",
        )
        .into());
    }
    Ok(kind)
}
