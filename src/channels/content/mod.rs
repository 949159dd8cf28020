//! The content of a message, composed once for all channels: what is broken, where, since when, how severe it is,
//! why the recipient is being notified, and what to do. Each channel shows as much of it as fits.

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

/// Maximum size of one event's details, before a channel truncates them further.
const DETAILS_BYTES_MAX: usize = 16 * 1024;
/// Maximum length of a title in a list of incidents.
const TITLE_CHARS_MAX: usize = 200;
/// Maximum number of alerts, links or images to list per incident.
const LIST_MAX: usize = 10;
/// An SMS omits its link if the link would leave fewer than this many characters for text.
const SHORT_CHARS_MIN: usize = 30;

pub(super) struct Content {
    /// A one-line summary that names the first incident and counts the others.
    pub(super) headline: String,
    /// A warning that the message may be a duplicate, shown before everything else.
    pub(super) duplicate: Option<&'static str>,
    /// The code that verifies a new address. Only test messages have one.
    pub(super) code: Option<String>,
    /// The URL at which the recipient can confirm a test message without using the CLI.
    confirm_url: Option<String>,
    notice_url: Option<String>,
    /// The text that follows the headline. Not used for test messages or messages about incidents.
    remark: Option<String>,
    /// The recipient's name.
    pub(super) user: String,
    /// The incidents, most urgent first. Empty for other messages, such as tests and shift notices.
    pub(super) incidents: Vec<IncidentContent>,
    /// The output of the channel's template. It replaces the built-in body text, but not headlines or buttons.
    pub(super) custom: Option<Arc<str>>,
}

pub(super) struct IncidentContent {
    pub(super) number: u64,
    pub(super) title: String,
    /// The prefix of the title in a list, such as `P1 Reminder: `. May be empty.
    pub(super) kind: String,
    pub(super) service: String,
    /// `high` or `low`.
    pub(super) urgency: &'static str,
    /// The severity of the worst open alert, such as `critical`. Empty if there are no alerts.
    pub(super) severity: &'static str,
    /// A colored emoji that indicates the severity.
    pub(super) mark: &'static str,
    pub(super) status: &'static str,
    /// The start time, in the recipient's time zone.
    pub(super) since: String,
    /// The location of the worst alert, such as `db1, postgres`. May be empty.
    pub(super) location: String,
    /// Why the recipient is being notified, if that is not obvious. May be one sentence or several lines.
    pub(super) why: Option<String>,
    /// Whether `why` was written by a person. If so, it is included even in short messages.
    pub(super) is_personal: bool,
    /// Whether the message is only an update or a reminder.
    is_follow_up: bool,
    /// The conference bridge, the incident lead and the latest status update, each with its label.
    pub(super) briefing: Vec<(&'static str, String)>,
    /// A count such as `40 alerts`, or `None` for a single alert.
    alert_count: Option<String>,
    /// The description given by the person who opened the incident manually. May be empty.
    pub(super) description: String,
    /// One line per alert, if there are several.
    pub(super) alerts: Vec<String>,
    /// The latest events of the incident's alerts, worst first.
    pub(super) events: Vec<Details>,
    /// Links from all events, runbooks first.
    pub(super) links: Vec<Link>,
    pub(super) images: Vec<Link>,
    /// The action that the recipient most likely wants to take.
    pub(super) next_step: Option<SuggestedCommand>,
    /// The URL of the reply page, or of the incident's page if there is no reply page.
    pub(super) url: String,
    /// Whether `url` is a page on which the recipient can reply.
    pub(super) can_reply: bool,
    /// A read-only URL that is safe to share.
    pub(super) share_url: String,
    /// The names of the assigned users.
    pub(super) assignees: Vec<String>,
    /// The name of the escalation policy.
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
            MessageKind::Notice(notice) => {
                let text = notice
                    .url
                    .iter()
                    .map(|url| format!("{url}\n"))
                    .chain(notice.lines.iter().map(|line| lines(line)));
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

    /// Renders an SMS of at most `chars_max` characters.
    ///
    /// The SMS contains the first incident and its service, the number of other incidents, and one link, plus the
    /// text of the alerts if there is room. This function adds only letters and basic punctuation, because any
    /// other character halves the capacity of an SMS.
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
        // Drop the service rather than truncate a title that would otherwise fit.
        let length = title.chars().count();
        let total_length = title.chars().count() + end.chars().count();
        let is_dropped =
            end.chars().count() * 2 > room || (total_length > room && length + more.len() <= room);
        let end = if is_dropped { more } else { end };
        let mut text = cut(&title, room.saturating_sub(end.chars().count()), "...") + &end;
        let alert_texts: Vec<_> = first
            .events
            .iter()
            .flat_map(|event| &event.alerts)
            .map(|alert| alert.trim_end_matches('.'))
            .collect();
        let alert_summary = simplify_punctuation(&format!(": {}", alert_texts.join("; ")));
        let left = room.saturating_sub(text.chars().count());
        if self.incidents.len() == 1 && alert_summary.len() > 2 && left >= SHORT_CHARS_MIN {
            text += &cut(&alert_summary, left, "...");
        }
        cut(&text, room, "") + link
    }

    /// Renders a short text that fits the limit of email-to-pager and email-to-SMS gateways.
    pub(super) fn short_email(&self) -> String {
        self.short(160)
    }

    /// Renders plain text of at most `bytes_max` bytes, without the headline. The links of the most urgent
    /// incidents always fit, and the remaining space goes to details.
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
        let frame = |(n, incident): (usize, &IncidentContent)| (incident.header(n > 0), incident.footer());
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

/// Returns the line that is shown in place of the incidents that do not fit in a message.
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

    /// Returns the lines that precede the details.
    fn header(&self, titled: bool) -> String {
        let title = titled
            .then(|| cut(&format!("#{} {}{}", self.number, self.kind, self.title), TITLE_CHARS_MAX, "…"));
        let severity = if self.severity.is_empty() { "" } else { ", " };
        let facts =
            format!("{}: {}{severity}{} urgency, {}", self.service, self.severity, self.urgency, self.status);
        let is_new = self.location.split(", ").any(|part| !self.title.contains(part));
        let place = (is_new && !self.location.is_empty()).then(|| format!("Where: {}", self.location));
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

    /// Renders an SMS whose explanation was written by a person. If space is short, the conference bridge has the
    /// highest priority, followed by the explanation and then the title.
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

    /// Returns the call to action that follows the details.
    fn footer(&self) -> String {
        format!("{}: {}", self.action_label(), self.url)
    }

    /// Returns the label for `url`. Opening the URL does not itself perform the action.
    pub(super) fn action_label(&self) -> String {
        match &self.next_step {
            Some(step) if self.can_reply => format!("To {}", step.label.to_lowercase()),
            _ => "Details".to_owned(),
        }
    }

    /// Returns the incident's details, in at most `bytes_max` bytes.
    pub(super) fn details(&self, bytes_max: usize) -> String {
        let mut text = String::new();
        let mut left = bytes_max;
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
            // If not everything fits, reserve room to say how many lines were omitted.
            let fits = event.lines.iter().map(|line| line.len() + 1).sum::<usize>() <= room;
            let details = event.clone().truncated(if fits { room } else { room.saturating_sub(30) });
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

/// Returns where an alert's problem occurred. Events often give the monitoring system's name as their source. That
/// name is skipped, because it says nothing about the location.
fn alert_location(alert: &Alert, sources: &[&str]) -> String {
    let digest = &alert.digest;
    let parts =
        [Some(&digest.source), digest.component.as_ref(), digest.group.as_ref(), digest.class.as_ref()];
    let mut place: Vec<String> = Vec::new();
    for part in parts.into_iter().flatten().map(|part| one_line(part)) {
        // `unknown` is the placeholder for an event that had no source.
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

/// Returns one line per alert, worst first, followed by a count of any omitted alerts. Returns no lines if there is
/// only one alert.
fn alerts(incident: &Incident, sources: &[&str]) -> Vec<String> {
    let count = incident.alerts.iter().filter(|alert| alert.moved.is_none()).count();
    if count < 2 {
        return Vec::new();
    }
    let line = |alert: &Alert| {
        let place = Some(alert_location(alert, sources)).filter(|place| !place.is_empty());
        let place = place.map(|place| format!(" ({place})")).unwrap_or_default();
        format!("- {}: {}{place}", alert.severity().as_str(), one_line(alert.summary()))
    };
    let mut listed: Vec<_> = incident.most_relevant_alerts(LIST_MAX).into_iter().map(line).collect();
    if count > listed.len() {
        listed.push(format!("- and {} more", count - listed.len()));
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
