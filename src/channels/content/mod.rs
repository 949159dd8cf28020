//! What a message says, composed once for all channels: what is broken, where, since when, how bad, why the reader gets it,
//! and what to do. Each channel shows as much of it as it has room for.

mod briefing;
#[cfg(test)]
mod major_incident_tests;
mod speech;
#[cfg(test)]
pub(super) mod tests;

use std::sync::Arc;

use self::briefing::{briefing, is_personal};
use crate::summary::{alert_count, merged_into, purpose_label};
use pd_base::details::{Details, Link, capitalized, one_line};
use pd_base::zone::Zone;
use pd_domain::event::Severity;
use pd_domain::incident::Status;
use pd_domain::incident::{Alert, Incident, StoredEvent};
use pd_domain::user::Urgency;
use pd_pipeline::notify::transport::{AboutIncident, Message, MessageKind};

use super::summary::{SuggestedCommand, confirm_url, kind, notice_url, subject, suggested_command};
use super::text::{cut, cut_bytes, lines, local_times, simplify_punctuation};

/// Maximum size of the details of one event, before a channel cuts them further.
const DETAILS_BYTES_MAX: usize = 16 * 1024;
/// Of a title in a list.
const TITLE_CHARS_MAX: usize = 200;
/// Maximum number of alerts, links or images of one incident.
const LIST_MAX: usize = 10;
/// A text message without room for this many characters besides its link goes without the link.
const SHORT_CHARS_MIN: usize = 30;

pub(super) struct Content {
    /// One line: the first incident, and how many others there are.
    pub(super) headline: String,
    /// Said before everything else.
    pub(super) duplicate: Option<&'static str>,
    /// Confirms a new address; only in a test message.
    pub(super) code: Option<String>,
    /// Where its recipient confirms it without a terminal.
    confirm_url: Option<String>,
    notice_url: Option<String>,
    /// What follows the headline, if it is neither a test nor about incidents.
    remark: Option<String>,
    /// The reader's name.
    pub(super) user: String,
    /// The most urgent first; empty: a test, or a message about a shift.
    pub(super) incidents: Vec<IncidentContent>,
    /// What the channel's template says. It replaces the texts below; headlines and buttons stay.
    pub(super) custom: Option<Arc<str>>,
}

pub(super) struct IncidentContent {
    pub(super) number: u64,
    pub(super) title: String,
    /// What the title begins with in a list: `P1 Reminder: `. May be empty.
    pub(super) kind: String,
    pub(super) service: String,
    /// `high` or `low`.
    pub(super) urgency: &'static str,
    /// Of its worst open alert: `critical`. Empty without alerts.
    pub(super) severity: &'static str,
    /// A coloured sign for how bad it is.
    pub(super) mark: &'static str,
    pub(super) status: &'static str,
    /// In the reader's time zone.
    pub(super) since: String,
    /// What its worst alert is about: `db1, postgres`. May be empty.
    pub(super) location: String,
    /// Why the reader gets this, where that is not obvious: a sentence, or several lines.
    pub(super) why: Option<String>,
    /// Whether `why` is from a person, so that even a short message has it.
    pub(super) is_personal: bool,
    /// Whether the message only informs or reminds.
    is_follow_up: bool,
    /// The bridge, the lead and the latest update, each with its label.
    pub(super) briefing: Vec<(&'static str, String)>,
    /// `40 alerts`; `None` for a single one.
    alert_count: Option<String>,
    /// What somebody wrote who opened it by hand; may be empty.
    pub(super) description: String,
    /// A line for each of several alerts.
    pub(super) alerts: Vec<String>,
    /// The latest events of its alerts; the worst first.
    pub(super) events: Vec<Details>,
    /// Of all events; runbooks first.
    pub(super) links: Vec<Link>,
    pub(super) images: Vec<Link>,
    /// What the reader most likely wants to do.
    pub(super) next_step: Option<SuggestedCommand>,
    /// Where the reader can answer, or else read.
    pub(super) url: String,
    /// Whether `url` is a page on which the reader can answer.
    pub(super) can_reply: bool,
    /// Where everybody can read, and nobody can answer.
    pub(super) share_url: String,
    /// Who is responsible.
    pub(super) assignees: Vec<String>,
    /// The escalation policy.
    pub(super) policy: String,
}

impl Content {
    pub(super) fn of(message: &Message) -> Self {
        let (code, remark) = match &message.kind {
            MessageKind::Incidents(_) => (None, None),
            MessageKind::Shift(_) => {
                let zone = message.to.zone.name();
                (None, Some(format!("Times are in {zone}. Run `pd oncall` to see who is on call.")))
            }
            MessageKind::OptedOut => (None, Some("Your reply did not affect any incidents.".to_owned())),
            MessageKind::Notice(notice) | MessageKind::OutagePage(notice) => {
                let text = notice
                    .url
                    .iter()
                    .map(|url| format!("{url}\n"))
                    .chain(notice.lines.iter().map(|it| lines(it)));
                (None, Some(text.collect::<Vec<_>>().join("\n")))
            }
            MessageKind::Test { code, .. } => (code.clone(), None),
        };
        let duplicate = "This may be a duplicate: delivery of an earlier message is unconfirmed.";
        let incident = |about| IncidentContent::of(about, &message.to.zone);
        Self {
            headline: subject(message, 250),
            code,
            confirm_url: confirm_url(message),
            notice_url: notice_url(message).map(str::to_owned),
            remark,
            duplicate: message.may_repeat.then_some(duplicate),
            user: one_line(&message.to.name),
            incidents: message.about().iter().map(incident).collect(),
            custom: message.text.clone(),
        }
    }

    /// For a text message, in at most `chars_max` characters: the first incident with its service, how many others there
    /// are, and one link; if there is room, what its alerts say. Telephones need half the room if a text has only letters
    /// and simple signs, so it adds no others.
    pub(super) fn short(&self, chars_max: usize) -> String {
        if let Some(custom) = &self.custom {
            return cut(custom, chars_max, "...");
        }
        if let Some(url) = self.notice_url.as_ref().filter(|url| url.len() + SHORT_CHARS_MIN < chars_max) {
            return format!("{}\n{url}", cut(&self.headline, chars_max - url.len() - 1, "..."));
        }
        let Some(first) = self.incidents.first() else {
            let confirm = self.confirm_url.as_ref().map(|url| format!(". To confirm, open {url}"));
            return cut(&format!("{}{}", self.headline, confirm.unwrap_or_default()), chars_max, "...");
        };
        let link = format!("\n{}", first.url);
        let room = chars_max.checked_sub(link.chars().count()).filter(|room| *room >= SHORT_CHARS_MIN);
        let (room, link) = room.map_or((chars_max, ""), |room| (room, link.as_str()));
        let severity = if first.severity.is_empty() { first.urgency } else { first.severity };
        let more = match self.incidents.len() {
            0 | 1 => first.alert_count.as_ref().map(|count| format!(" [{count}]")).unwrap_or_default(),
            several => format!(" +{} more", several - 1),
        };
        if first.is_personal {
            return first.short_personal(room, &more) + link;
        }
        let end = simplify_punctuation(&format!(" ({}, {severity}){more}", cut(&first.service, 40, "...")));
        let title = simplify_punctuation(&format!("#{} {}{}", first.number, first.kind, first.title));
        // The service is worth less than the last words of a title that fits.
        let (length, all) = (title.chars().count(), title.chars().count() + end.chars().count());
        let is_dropped = end.chars().count() * 2 > room || (all > room && length + more.len() <= room);
        let end = if is_dropped { more } else { end };
        let mut text = cut(&title, room.saturating_sub(end.chars().count()), "...") + &end;
        let said: Vec<_> =
            first.events.iter().flat_map(|event| &event.alerts).map(|it| it.trim_end_matches('.')).collect();
        let said = simplify_punctuation(&format!(": {}", said.join("; ")));
        let left = room.saturating_sub(text.chars().count());
        if self.incidents.len() == 1 && said.len() > 2 && left >= SHORT_CHARS_MIN {
            text += &cut(&said, left, "...");
        }
        cut(&text, room, "") + link
    }

    /// As much as gateways from mail to pagers and text messages pass on.
    pub(super) fn short_email(&self) -> String {
        self.short(160)
    }

    /// Plain text of at most `bytes_max` bytes, without the headline. The links of the most urgent incidents always fit;
    /// what they leave is for details.
    pub(super) fn plain(&self, bytes_max: usize) -> String {
        if let Some(custom) = &self.custom {
            return cut_bytes(custom, bytes_max);
        }
        let mut sections: Vec<String> = self.duplicate.map(str::to_owned).into_iter().collect();
        if self.incidents.is_empty() {
            sections.push(match &self.code {
                Some(code) => {
                    let page = self.confirm_url.as_ref().map(|url| format!("open {url} or "));
                    let page = page.unwrap_or_default();
                    format!(
                        "To verify this contact method for {}, {page}run: pd user verify {code}",
                        self.user
                    )
                }
                None => match (&self.confirm_url, &self.remark) {
                    (Some(url), _) => format!("To confirm that pages reach {}, open {url}", self.user),
                    (None, Some(remark)) => remark.clone(),
                    (None, None) => format!("This is a test for {}. No action is needed.", self.user),
                },
            });
        }
        let frame = |(n, it): (usize, &IncidentContent)| (it.header(n > 0), it.footer());
        let mut frames: Vec<_> = self.incidents.iter().enumerate().map(frame).collect();
        let size = |(above, below): &(String, String)| above.len() + below.len() + "\n\n\n".len();
        let mut left = bytes_max.saturating_sub(sections.iter().map(|text| text.len() + 2).sum());
        if frames.iter().map(size).sum::<usize>() > left {
            left = left.saturating_sub(more(frames.len()).len() + 2);
            let mut used = 0;
            let fits = |(above, below): &&(String, String)| {
                used += above.len() + below.len() + 3;
                used <= left
            };
            let listed = frames.iter().take_while(fits).count();
            frames.truncate(listed.max(1));
        }
        if let Some((above, below)) = frames.first_mut() {
            *above = cut_bytes(above, left.saturating_sub(below.len() + 3));
        }
        left = left.saturating_sub(frames.iter().map(size).sum());
        let listed = frames.len();
        for (n, ((above, below), incident)) in frames.into_iter().zip(&self.incidents).enumerate() {
            let details = incident.details(left / (listed - n));
            left = left.saturating_sub(details.len());
            let parts = [above, details, below];
            sections.push(parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n"));
        }
        if self.incidents.len() > listed {
            sections.push(more(self.incidents.len() - listed));
        }
        cut_bytes(&sections.join("\n\n"), bytes_max)
    }
}

/// For incidents that a message has no room for.
pub(super) fn more(count: usize) -> String {
    format!("And {count} more: run `pd list` to see them all.")
}

impl IncidentContent {
    fn of(about: &AboutIncident, zone: &Zone) -> Self {
        let incident = &about.incident;
        let worst = incident.most_relevant_alerts(1).first().copied();
        let read = |event: &StoredEvent| {
            let mut event = Details::from_body(&event.body).truncated(DETAILS_BYTES_MAX);
            for line in event.lines.iter_mut().chain(&mut event.alerts) {
                *line = local_times(line, zone);
            }
            event
        };
        let mut events: Vec<Details> = Vec::new();
        for mut event in about.events.iter().map(read).filter(|event| !event.is_empty()) {
            events.iter().for_each(|earlier| event.drop_links_shown_in(earlier));
            events.push(event);
        }
        let sources: Vec<_> = events.iter().map(|event| event.source.as_str()).collect();
        Self {
            number: incident.number.get(),
            title: one_line(&incident.title),
            kind: kind(about),
            service: one_line(&about.service_name),
            urgency: incident.urgency.as_str(),
            severity: worst.map_or("", |alert| alert.severity().as_str()),
            mark: match incident.status {
                Status::Resolved { .. } if merged_into(about).is_some() => "🔀",
                Status::Resolved { .. } => "✅",
                Status::Triggered | Status::Acknowledged => {
                    mark(worst.map(Alert::severity), incident.urgency)
                }
            },
            status: if merged_into(about).is_some() { "merged" } else { incident.status.as_str() },
            since: zone.format_with_zone(incident.started_at()),
            location: worst.map(|alert| alert_location(alert, &sources)).unwrap_or_default(),
            why: about.explanation.as_deref().map(lines),
            is_personal: is_personal(about),
            is_follow_up: !purpose_label(about).is_empty(),
            briefing: briefing(about),
            alert_count: alert_count(about),
            description: cut_bytes(
                &incident.details.as_deref().map(lines).unwrap_or_default(),
                DETAILS_BYTES_MAX,
            ),
            alerts: alerts(incident, &sources),
            links: unique_links(events.iter().flat_map(|event| &event.links)),
            images: unique_links(events.iter().flat_map(|event| &event.images)),
            next_step: suggested_command(about),
            url: about.reply_url.clone().unwrap_or_else(|| about.html_url.clone()),
            can_reply: about.reply_url.is_some(),
            share_url: about.html_url.clone(),
            assignees: about.assignees.iter().map(|(_, name)| one_line(name)).collect(),
            policy: one_line(&about.policy_name),
            events,
        }
    }

    /// What a text says before the details.
    fn header(&self, titled: bool) -> String {
        let title = titled
            .then(|| cut(&format!("#{} {}{}", self.number, self.kind, self.title), TITLE_CHARS_MAX, "…"));
        let severity = if self.severity.is_empty() { "" } else { ", " };
        let facts =
            format!("{}: {}{severity}{} urgency, {}", self.service, self.severity, self.urgency, self.status);
        let is_new = self.location.split(", ").any(|part| !self.title.contains(part));
        let place = Some(format!("Where: {}", self.location)).filter(|_| is_new && !self.location.is_empty());
        let since = format!("Since: {}", self.since);
        let parts = title
            .into_iter()
            .chain([facts])
            .chain(place)
            .chain([since])
            .chain(self.why.as_deref().map(capitalized))
            .chain(self.briefing_lines());
        parts.collect::<Vec<_>>().join("\n")
    }

    pub(super) fn briefing_lines(&self) -> impl Iterator<Item = String> {
        self.briefing.iter().map(|(label, value)| format!("{label}: {value}"))
    }

    /// A short text in which the title gives way to what a person wrote, and that gives way to the bridge.
    fn short_personal(&self, chars_max: usize, more: &str) -> String {
        let length = |text: &str| text.chars().count();
        let why = capitalized(self.why.as_deref().unwrap_or_default());
        let mut briefing = self.briefing_lines().map(|line| format!("\n{line}")).peekable();
        let fits =
            |line: &String| line.starts_with("\nBridge") && length(line) + 2 * SHORT_CHARS_MIN <= chars_max;
        let bridge = briefing.next_if(fits).unwrap_or_default();
        let room = chars_max.saturating_sub(length(&bridge) + length(more));
        let title_room = room.saturating_sub(length(&why) + 1).max(room / 3).max(SHORT_CHARS_MIN).min(room);
        let title = cut(&format!("#{} {}{}", self.number, self.kind, self.title), title_room, "...");
        let why = cut(&format!("\n{why}"), room.saturating_sub(length(&title)), "...");
        let mut text = format!("{title}{more}{why}{bridge}");
        for line in briefing {
            if length(&text) + length(&line).min(SHORT_CHARS_MIN) <= chars_max {
                text += &cut(&line, chars_max - length(&text), "...");
            }
        }
        cut(&simplify_punctuation(&text), chars_max, "")
    }

    /// What to do.
    fn footer(&self) -> String {
        format!("{}: {}", self.action_label(), self.url)
    }

    /// What `url` is for. Opening it does nothing yet.
    pub(super) fn action_label(&self) -> String {
        match &self.next_step {
            Some(step) if self.can_reply => format!("To {}", step.label.to_lowercase()),
            _ => "Details".to_owned(),
        }
    }

    /// What is known about it, in at most `bytes_max` bytes.
    pub(super) fn details(&self, bytes_max: usize) -> String {
        let (mut text, mut left) = (String::new(), bytes_max);
        let mut add = |part: &str, left: &mut usize| {
            if !part.is_empty() {
                text += part;
                text.push('\n');
                *left = left.saturating_sub(part.len() + 1);
            }
        };
        for part in [&self.description, &self.alerts.join("\n")] {
            add(&cut_bytes(part, left.saturating_sub(1)), &mut left);
        }
        for event in &self.events {
            let heading = event.heading(&self.title);
            let room = left.saturating_sub(heading.len() + 1);
            // Leaves room to say how much is missing.
            let whole = event.lines.iter().map(|line| line.len() + 1).sum::<usize>() <= room;
            let details = event.clone().truncated(if whole { room } else { room.saturating_sub(30) });
            if !details.lines.is_empty() {
                add(heading, &mut left);
                add(details.lines.join("\n").trim_end(), &mut left);
                let more = format!("… and {} more lines", details.left_out);
                if details.left_out > 0 && more.len() < left {
                    add(&more, &mut left);
                }
            }
        }
        text.trim_end().to_owned()
    }
}

fn mark(severity: Option<Severity>, urgency: Urgency) -> &'static str {
    match (severity, urgency) {
        (Some(Severity::Critical), _) | (None, Urgency::High) => "🔴",
        (Some(Severity::Error), _) => "🟠",
        (Some(Severity::Warning), _) | (None, Urgency::Low) => "🟡",
        (Some(Severity::Info), _) => "🔵",
    }
}

/// Where an alert's problem is. Monitoring often gives its own name as the source, which says nothing.
fn alert_location(alert: &Alert, sources: &[&str]) -> String {
    let digest = &alert.digest;
    let parts =
        [Some(&digest.source), digest.component.as_ref(), digest.group.as_ref(), digest.class.as_ref()];
    let mut place: Vec<String> = Vec::new();
    for part in parts.into_iter().flatten().map(|part| one_line(part)) {
        // `unknown` stands in for a source that the event did not have.
        if !part.is_empty()
            && part != "unknown"
            && !sources.contains(&part.as_str())
            && !place.contains(&part)
        {
            place.push(part);
        }
    }
    place.join(", ")
}

/// A line for each of several alerts, the worst first, and one for those that are not listed.
fn alerts(incident: &Incident, sources: &[&str]) -> Vec<String> {
    let all = incident.alerts.iter().filter(|alert| alert.moved.is_none()).count();
    if all < 2 {
        return Vec::new();
    }
    let line = |alert: &Alert| {
        let place = Some(alert_location(alert, sources)).filter(|place| !place.is_empty());
        let place = place.map(|place| format!(" ({place})")).unwrap_or_default();
        format!("- {}: {}{place}", alert.severity().as_str(), one_line(alert.summary()))
    };
    let mut listed: Vec<_> = incident.most_relevant_alerts(LIST_MAX).into_iter().map(line).collect();
    if all > listed.len() {
        listed.push(format!("- and {} more", all - listed.len()));
    }
    listed
}

fn unique_links<'a>(links: impl Iterator<Item = &'a Link>) -> Vec<Link> {
    let mut kept: Vec<Link> = Vec::new();
    for link in links {
        if kept.len() < LIST_MAX && kept.iter().all(|known| known.url != link.url) {
            kept.push(link.clone());
        }
    }
    kept
}
