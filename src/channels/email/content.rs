//! The content of an email, as text and as HTML. The HTML has no scripts and does not depend on images. It fits a
//! phone screen and inherits its colors from the email client, so that it is readable in dark mode.

use std::fmt::Write as _;

use askama::Template;
use pd_base::details::capitalized;
use pd_base::details::{Link, Part};
use pd_pipeline::notify::transport::Message;

use crate::content::{Content, IncidentContent, more};
use crate::text::cut;

/// Maximum total size of the event details. Some email clients truncate messages that are longer than about 100 KB.
const DETAILS_BYTES_MAX: usize = 32 * 1024;
/// Maximum number of incidents that a bundled email shows in full. The rest get one line each.
const SECTIONS_MAX: usize = 10;
/// Maximum total text size of the incidents shown in full. At least one incident is always shown.
const LISTED_BYTES_MAX: usize = 32 * 1024;
/// Maximum total text size of the incidents that are listed on one line each.
const OTHERS_BYTES_MAX: usize = 32 * 1024;
const TITLE_CHARS_MAX: usize = 200;
/// Maximum number of images to show, so that the email stays quick to read.
const IMAGES_MAX: usize = 3;

#[derive(Template)]
#[template(path = "mail.html")]
pub(super) struct EmailContent {
    duplicate: Option<&'static str>,
    /// The lines rendered from a custom template. They replace everything except the buttons.
    custom: Vec<String>,
    sections: Vec<Section>,
    /// Links to the less urgent incidents of a large bundle.
    others: Vec<Link>,
    /// A line that says how many incidents were left out. May be empty.
    more: String,
    /// Explains how to reply by email. Empty if replying is not possible.
    reply_hint: &'static str,
}

struct Section {
    incident: IncidentContent,
    /// The key facts, as label and value.
    facts: Vec<(&'static str, String)>,
    /// Text written by a person, which is shown first.
    body: Vec<String>,
    /// The color that indicates the severity.
    colour: &'static str,
    button: String,
    images: Vec<Link>,
}

impl EmailContent {
    pub(super) fn of(message: &Message) -> Self {
        let Content { duplicate, incidents, custom, .. } = Content::of(message);
        let total = incidents.len();
        let mut listed_bytes = 0;
        let mut details_bytes_left = DETAILS_BYTES_MAX;
        let mut sections = Vec::new();
        let mut others = Vec::new();
        let mut others_bytes = 0;
        for mut incident in incidents {
            if sections.len() == SECTIONS_MAX || !others.is_empty() {
                let other = brief(&incident);
                others_bytes += other.text.len() + other.url.len() + 2;
                if others_bytes > OTHERS_BYTES_MAX {
                    break;
                }
                others.push(other);
                continue;
            }
            let events = std::mem::take(&mut incident.events);
            let mut section = Section::new(incident);
            listed_bytes += section.text().len();
            if listed_bytes > LISTED_BYTES_MAX && !sections.is_empty() {
                others.push(brief(&section.incident));
                continue;
            }
            for event in events {
                let event = event.truncated(details_bytes_left);
                details_bytes_left =
                    details_bytes_left.saturating_sub(event.lines.iter().map(|line| line.len() + 1).sum());
                section.incident.events.push(event);
            }
            sections.push(section);
        }
        let left_out = total - sections.len() - others.len();
        let more = if left_out > 0 { more(left_out) } else { String::new() };
        let custom = custom.iter().flat_map(|text| text.lines()).map(str::to_owned).collect();
        Self { duplicate, custom, sections, others, more, reply_hint: "" }
    }

    pub(super) fn with_reply_hint(self, can_reply: bool) -> Self {
        let hint = "You can reply to this email with ack, resolve, escalate, snooze 2h, or a note.";
        Self { reply_hint: if can_reply { hint } else { "" }, ..self }
    }

    /// Renders the plain-text part.
    pub(super) fn text(&self) -> String {
        if !self.custom.is_empty() {
            return self.custom.join("\n") + "\n";
        }
        let sections = self.sections.iter().map(Section::text);
        let others = self.others.iter().map(|link| format!("{}\n{}", link.text, link.url));
        let parts = self.duplicate.map(str::to_owned).into_iter().chain(sections).chain(others);
        let parts = parts.chain([self.more.clone(), self.reply_hint.to_owned()]);
        parts.filter(|part| !part.is_empty()).map(|part| part + "\n\n").collect()
    }
}

impl Section {
    fn new(incident: IncidentContent) -> Self {
        Self {
            facts: facts(&incident),
            body: incident
                .why
                .iter()
                .filter(|_| incident.is_personal)
                .flat_map(|why| capitalized(why).lines().map(str::to_owned).collect::<Vec<_>>())
                .collect(),
            colour: severity_color(&incident),
            button: button(&incident),
            images: displayable_images(&incident.images),
            incident,
        }
    }

    fn text(&self) -> String {
        let mut text = String::new();
        self.write(&mut text).expect("writing to a String cannot fail");
        text.trim_end().to_owned()
    }

    fn write(&self, text: &mut String) -> std::fmt::Result {
        let incident = &self.incident;
        writeln!(text, "#{} {}{}\n", incident.number, incident.kind, incident.title)?;
        if !self.body.is_empty() {
            writeln!(text, "{}\n", self.body.join("\n"))?;
        }
        for (name, value) in &self.facts {
            writeln!(text, "{:<10}{}", format!("{name}:"), value.replace('\n', "\n          "))?;
        }
        writeln!(text, "\n{}: {}", incident.action_label(), incident.url)?;
        if let Some(step) = &incident.next_step {
            writeln!(text, "Or run: {}", step.command)?;
        }
        if !incident.description.is_empty() {
            writeln!(text, "\n{}", incident.description)?;
        }
        if !incident.alerts.is_empty() {
            writeln!(text, "\n{}", incident.alerts.join("\n"))?;
        }
        for event in &incident.events {
            writeln!(text)?;
            let heading = event.heading(&incident.title);
            if !heading.is_empty() {
                writeln!(text, "{heading}\n")?;
            }
            for line in &event.lines {
                writeln!(text, "{line}")?;
            }
            if event.left_out > 0 {
                writeln!(text, "… and {} more lines: pd show {}", event.left_out, incident.number)?;
            }
        }
        if incident.can_reply {
            writeln!(text, "\nRead-only link to share: {}", incident.share_url)?;
        }
        Ok(())
    }
}

/// Summarizes an incident in one line, with a link to it.
fn brief(incident: &IncidentContent) -> Link {
    let severity = if incident.severity.is_empty() { incident.urgency } else { incident.severity };
    let title = cut(&format!("{}{}", incident.kind, incident.title), TITLE_CHARS_MAX, "…");
    let text = format!("#{} {title} ({}, {severity})", incident.number, incident.service);
    Link { text, url: incident.url.clone() }
}

/// Returns the images to show. Only HTTPS images qualify, because email clients do not load unencrypted content.
fn displayable_images(images: &[Link]) -> Vec<Link> {
    images.iter().filter(|image| image.url.starts_with("https://")).take(IMAGES_MAX).cloned().collect()
}

/// Returns the key facts about an incident, most important first.
fn facts(incident: &IncidentContent) -> Vec<(&'static str, String)> {
    let why = incident.why.clone().filter(|_| !incident.is_personal).unwrap_or_default();
    let severity = if incident.severity.is_empty() {
        ("Urgency", incident.urgency.to_string())
    } else {
        ("Severity", format!("{}, {} urgency", incident.severity, incident.urgency))
    };
    let facts = [
        ("Why", why),
        severity,
        ("Service", incident.service.clone()),
        ("Where", incident.location.clone()),
        ("Since", incident.since.clone()),
        ("Status", incident.status.to_owned()),
        ("Assigned", incident.assignees.join(", ")),
        ("Policy", incident.policy.clone()),
    ];
    incident.briefing.iter().cloned().chain(facts).filter(|(_, value)| !value.is_empty()).collect()
}

/// Returns the button's label. The button only opens a web page, so the label must not suggest that clicking it
/// acknowledges the incident.
fn button(incident: &IncidentContent) -> String {
    match &incident.next_step {
        Some(step) if incident.can_reply => format!("Open to {}", step.label.to_lowercase()),
        _ => "View incident".to_owned(),
    }
}

/// Returns the severity color for the bar above a title. Every color is visible on both white and black.
fn severity_color(incident: &IncidentContent) -> &'static str {
    match (incident.severity, incident.urgency) {
        ("critical", _) | ("", "high") => "#e5484d",
        ("error", _) => "#f76b15",
        ("info", _) => "#3e8ede",
        _ => "#d9a400",
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use std::sync::Arc;

    use super::*;
    use crate::content::tests::{database, group};
    use pd_pipeline::notify::fixture;
    use pd_pipeline::notify::transport::MessageKind;

    #[test]
    fn bundled_email_includes_every_incident() {
        let mut message = fixture::message();
        message.may_repeat = true;
        message.kind =
            MessageKind::Incidents((7..9).map(|n| fixture::about(n, &format!("disk {n} full"))).collect());
        insta::assert_snapshot!(EmailContent::of(&message).text(), @r##"
        This may be a duplicate: delivery of an earlier message is unconfirmed.

        #7 disk 7 full

        Severity: critical, high urgency
        Service:  Shop
        Where:    db1, postgres, disk
        Since:    Mon 5 Jan 2026 08:00 Europe/Berlin
        Status:   triggered
        Assigned: Ann Ångström
        Policy:   default

        To acknowledge: https://pd.example.com/a/tokenofone
        Or run: pd ack 7

        Read-only link to share: https://pd.example.com/i/7?key=abc&x=1

        #8 disk 8 full

        Severity: critical, high urgency
        Service:  Shop
        Where:    db1, postgres, disk
        Since:    Mon 5 Jan 2026 08:00 Europe/Berlin
        Status:   triggered
        Assigned: Ann Ångström
        Policy:   default

        To acknowledge: https://pd.example.com/a/tokenofone
        Or run: pd ack 8

        Read-only link to share: https://pd.example.com/i/8?key=abc&x=1
        "##);
        let html = EmailContent::of(&message).render().unwrap();
        for n in 7..9 {
            assert!(html.contains(&format!("disk {n} full")), "{html}");
        }
    }

    #[test]
    fn alert_email_has_details_and_button() {
        let content = EmailContent::of(&database());
        let text = content.text();
        assert!(text.contains("\nRunbook: https://wiki.example.com/runbooks/pg-connections\n"), "{text}");
        assert!(text.contains("\nstarted: Mon 5 Jan 2026 07:19\n"), "{text}");
        let html = content.render().unwrap();
        assert!(html.contains("<a href=\"https://pd.example.com/a/tokenofone\""), "{html}");
        assert!(html.contains(">Open to acknowledge</a>"), "{html}");
        assert!(html.contains("<a href=\"https://wiki.example.com/runbooks/pg-connections\">"), "{html}");
        assert!(!html.contains("<script") && !html.contains("<img"), "{html}");
    }

    #[test]
    fn email_for_alert_group_includes_each_alert() {
        let text = EmailContent::of(&group()).text();
        assert!(
            text.contains(
                "\n2 alerts firing:\n- eu1-a has been unready for more than 15 minutes.\n  node=eu1-a\n- eu1-b "
            ),
            "{text}"
        );
        assert_eq!(text.matches("alertname=").count(), 1, "{text}");
    }

    #[test]
    fn email_for_incident_storm_stays_within_size_limit() {
        let mut message = fixture::message();
        let mut about = fixture::about(7, "storm");
        about.explanation = Some("update by Bob: found it\r\n- wait".to_owned());
        message.kind = MessageKind::Incidents(vec![about.clone(); 150]);
        let text = EmailContent::of(&message).text();
        assert!(text.contains("Why:      update by Bob: found it\n          - wait\n"), "{text}");
        let brief = "#7 storm (Shop, critical)\nhttps://pd.example.com/a/tokenofone\n";
        assert_eq!((text.matches("#7 storm\n").count(), text.matches(brief).count()), (10, 140));
        assert!(
            !text.contains("more: run"),
            "the email for a typical alert storm should list every incident"
        );
        let html = EmailContent::of(&message).render().unwrap();
        assert!(html.len() < 100_000, "mail programs would cut {} bytes", html.len());
        Arc::make_mut(&mut about.incident).details = Some("\u{1F4A5}".repeat(10_000).into());
        message.kind = MessageKind::Incidents(vec![about; 1_000]);
        let text = EmailContent::of(&message).text();
        assert!(text.ends_with(" more: run `pd list` to see them all.\n\n"), "{text}");
        assert!(text.len() < 100_000, "{}", text.len());
    }

    #[test]
    fn only_https_images_are_shown() {
        let event = serde_json::json!({"images": [
            {"src": "https://graphs.example.com/1.png", "alt": "Load \"<1>\""}, {"src": "http://graphs.example.com/2.png"},
        ]});
        let html = EmailContent::of(&crate::content::tests::message("x", &event)).render().unwrap();
        assert_eq!(html.matches("<img").count(), 1, "{html}");
        assert!(html.contains("alt=\"Load &#34;&#60;1&#62;&#34;\""), "{html}");
    }
}
