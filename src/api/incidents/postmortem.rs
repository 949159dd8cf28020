//! `GET /incidents/{id}/postmortem`: a Markdown draft with the recorded facts, and empty sections for the analysis.

use std::time::Duration;

use pd_base::details::{Part, one_line, parts};
use pd_base::text::some_of;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::analysis::summary::{first_acknowledgement, key_events};
use pd_domain::incident::{Incident, LogEntry, LogEntryKind, ResolveReason, Status};
use pd_wire::rest::envelope::One;
use pd_wire::rest::summary::{IncidentSummary, Postmortem};

use super::summary::summarize;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::view::View;
use crate::view::timeline_text::agent_name;

const SOURCES_MAX: usize = 5;
/// Maximum number of merged incidents that a timeline row names.
const MERGED_MAX: usize = 10;

pub(super) async fn get(cx: RequestContext, id: String) -> ApiResult<One<Postmortem>> {
    let zone = cx.query.zone()?.unwrap_or_else(Zone::utc);
    let found = cx.find(&id).await?;
    let incident = found.incident();
    if let Status::Resolved { reason: ResolveReason::Merged { into }, .. } = incident.status {
        let number = incident.number;
        return Err(Error::invalid(format!(
            "incident #{number} was merged into #{into}; write the postmortem for #{into}"
        )));
    }
    let summary = summarize(&cx, &found).await?;
    let draft = Draft { view: cx.view_of(found.closed())?, incident, summary, zone };
    Ok(One(Postmortem { incident_number: incident.number.get(), markdown: draft.markdown() }))
}

struct Draft<'a> {
    view: View<'a>,
    incident: &'a Incident,
    summary: IncidentSummary,
    zone: Zone,
}

impl Draft<'_> {
    fn markdown(&self) -> String {
        let title = format!("# Postmortem: {}\n\n", escape(&self.incident.title));
        let sections = [
            ("Summary", format!("{}\n{}", prompt("What happened, and who was affected?"), self.facts())),
            ("People", self.people()),
            ("Timeline", format!("Times are in {}.\n\n{}", escape(self.zone.name()), self.timeline())),
            ("Alerts", self.alerts()),
            ("Changes before the incident", self.changes()),
            ("Earlier occurrences", self.earlier()),
            ("Root cause", prompt("Why did it happen, and why was it not caught earlier?")),
            ("Follow-up actions", prompt("One line for each action, with an owner and a due date.")),
        ];
        let sections = sections.map(|(heading, body)| format!("## {heading}\n\n{body}"));
        title + &sections.join("\n")
    }

    fn facts(&self) -> String {
        let view = &self.view;
        let incident = self.incident;
        let since_start = |at: Timestamp| duration(at.since(incident.started_at()));
        let mut facts = vec![
            ("Incident", format!("#{}", incident.number)),
            ("Service", view.name(incident.service).into_owned()),
        ];
        if let Some(priority) = incident.priority.and_then(|id| view.priority(id)) {
            facts.push(("Priority", priority.name));
        }
        if let Some(lead) = incident.lead {
            facts.push(("Lead", view.name(lead).into_owned()));
        }
        facts.push(("Started", self.zone.format_with_zone(incident.started_at())));
        let acknowledged = first_acknowledgement(incident).map(|entry| {
            format!("{}, by {}", since_start(entry.at), agent_name(view, incident, entry.agent))
        });
        facts.push(("Time to acknowledge", acknowledged.unwrap_or_else(|| "not acknowledged".to_owned())));
        if let Status::Resolved { at, .. } = incident.status {
            facts.push(("Resolved", self.zone.format_with_zone(at)));
            facts.push(("Duration (time to resolve)", since_start(at)));
        } else {
            facts.push(("Duration", format!("{} so far (still open)", since_start(view.now))));
        }
        if let Some(resolution) = &self.summary.resolution {
            facts.push(("Resolution", resolution.clone()));
        }
        facts.into_iter().map(|(label, value)| format!("- **{label}:** {}\n", escape(&value))).collect()
    }

    fn people(&self) -> String {
        let rows =
            self.summary.people.iter().map(|person| {
                [person.user.name().to_owned(), person.contributions.join(", ").replace('_', " ")]
            });
        table(["Name", "Role"], rows, "Nobody was paged.")
    }

    fn timeline(&self) -> String {
        let mut previous_day = None;
        let rows = key_events(self.incident).into_iter().map(|run| {
            let at = run[0].at;
            let day = self.zone.start_of_day(at);
            let is_new_day = previous_day.replace(day) != Some(day);
            let time = if is_new_day { self.zone.format_short(at) } else { self.zone.format_time(at) };
            [time, self.event_text(&run)]
        });
        table(["Time", "Event"], rows, "No entries.")
    }

    fn event_text(&self, run: &[&LogEntry]) -> String {
        if let [entry] = run {
            return self.view.entry_text(self.incident, entry);
        }
        let numbers = run.iter().filter_map(|entry| match entry.what {
            LogEntryKind::MergedFrom { number, .. } => Some(format!("#{number}")),
            _ => None,
        });
        let by = agent_name(&self.view, self.incident, run[0].agent);
        format!("{} incidents merged into this one by {by}: {}", run.len(), some_of(numbers, MERGED_MAX))
    }

    fn alerts(&self) -> String {
        let rows = self.summary.alert_groups.iter().map(|group| {
            let count = group.alerts.len().to_string();
            [
                self.time(&group.first_at),
                count,
                group.severity.clone(),
                group.summary.clone(),
                group.sources(SOURCES_MAX),
            ]
        });
        table(
            ["First seen", "Count", "Severity", "Summary", "Sources"],
            rows,
            "The incident was opened manually.",
        )
    }

    fn changes(&self) -> String {
        let rows = self.summary.changes.iter().map(|change| {
            let link = change.href.as_ref().map(|href| format!(" {href}")).unwrap_or_default();
            [self.time(&change.made_at), format!("{}{link}", change.summary)]
        });
        table(
            ["Time", "Change"],
            rows,
            "No change events were recorded for the service in the preceding 24 hours.",
        )
    }

    fn earlier(&self) -> String {
        let rows = self.summary.earlier.iter().map(|earlier| {
            let note = earlier.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
            [
                format!("#{}", earlier.incident_number),
                self.time(&earlier.created_at),
                format!("{}{note}", earlier.outcome),
            ]
        });
        table(["Incident", "Started", "Outcome"], rows, "None found.")
    }

    fn time(&self, iso: &str) -> String {
        Timestamp::parse(iso).map_or_else(|| iso.to_owned(), |at| self.zone.format(at))
    }
}

/// Formats a hint for the author as an HTML comment, which is invisible once the document is rendered.
fn prompt(question: &str) -> String {
    format!("<!-- {question} -->\n")
}

fn table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    if_empty: &str,
) -> String {
    let body: String =
        rows.map(|row| format!("| {} |\n", row.map(|cell| escape(&cell)).join(" | "))).collect();
    if body.is_empty() {
        return format!("{if_empty}\n");
    }
    format!("| {} |\n|{}\n{body}", header.join(" | "), "---|".repeat(N))
}

/// Escapes text as a single line of Markdown that cannot apply formatting, embed content or end a table cell. URLs
/// become links that show their target.
fn escape(text: &str) -> String {
    let line = one_line(text);
    let mut escaped = String::with_capacity(line.len());
    for part in parts(&line) {
        match part {
            Part::Link(url) => {
                let url = url.replace('<', "%3C").replace('>', "%3E").replace('|', "%7C").replace('`', "%60");
                escaped += &format!("<{url}>");
            }
            Part::Text(text) => {
                for c in text.chars() {
                    // Leave an underscore after a letter unescaped. It cannot start emphasis, and metric names
                    // contain many of them.
                    let starts_emphasis = c == '_' && !escaped.ends_with(char::is_alphanumeric);
                    if starts_emphasis || "\\`*[]<>|~&$".contains(c) {
                        escaped.push('\\');
                    }
                    escaped.push(c);
                }
            }
        }
    }
    escaped
}

/// Formats a duration in its two largest units, such as `45s`, `3m 20s`, `2h 5m` or `1d 3h`.
fn duration(length: Duration) -> String {
    match length.as_secs() {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ ..3_600 => format!("{}m {}s", seconds / 60, seconds % 60),
        seconds @ ..86_400 => format!("{}h {}m", seconds / 3_600, seconds % 3_600 / 60),
        seconds => format!("{}d {}h", seconds / 86_400, seconds % 86_400 / 3_600),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_in_alert_text_is_escaped() {
        for (text, expected) in [
            ("a | b\n# c", r"a \| b # c"),
            ("<img src=x> &amp;", r"\<img src=x\> \&amp;"),
            ("![x](y) **b** `c` ~~d~~", r"!\[x\](y) \*\*b\*\* \`c\` \~\~d\~\~"),
            ("node_load1 _up_", r"node_load1 \_up_"),
            ("see https://example.org/a_b?c=1&d=2", "see <https://example.org/a_b?c=1&d=2>"),
        ] {
            assert_eq!(escape(text), expected);
        }
    }

    #[test]
    fn duration_is_formatted_with_at_most_two_units() {
        let formatted = [45, 200, 7_500, 97_200].map(|seconds| duration(Duration::from_secs(seconds)));
        assert_eq!(formatted, ["45s", "3m 20s", "2h 5m", "1d 3h"]);
    }
}
