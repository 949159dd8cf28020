//! The text of explanations: why users were paged or not.

use std::time::Duration;

use pd_domain::analysis::explanation::{EscalationStop, MatchedRule, MessageDelay, PageReason};
use pd_domain::incident::{Incident, NotifyOutcome, Status};
use pd_domain::responder::Reply;
use pd_domain::schedule::LevelOnCall;
use pd_domain::user::Channel;

use super::timeline_text;
use crate::services::rule_text::duration_text;
use crate::view::View;

/// The kind of a reason, and a sentence.
pub(crate) fn reason_text(
    view: &View<'_>,
    incident: &Incident,
    because: &PageReason,
) -> (&'static str, String) {
    let agent = |by| timeline_text::agent_name(view, incident, by);
    match because {
        PageReason::Level { level, round, reason, found } => {
            let again = timeline_text::round_text(*round);
            let why = timeline_text::escalation_reason(*reason, *level, "somebody");
            let on_call = LevelOnCall { found: found.clone(), ..LevelOnCall::default() };
            let by = timeline_text::on_call_text(view, &on_call);
            let by = if found.is_empty() { "; the level names the user".to_owned() } else { by };
            ("paged", format!("paged by level {level}{again}, because {why}{by}"))
        }
        PageReason::Assigned(by) => ("paged", format!("it was assigned by {}", agent(*by))),
        PageReason::LastResort => {
            ("paged", "paged as the last resort, because nobody else could be reached".to_owned())
        }
        PageReason::ResponderRequested(by) => ("paged", format!("asked to help by {}", agent(*by))),
        PageReason::Reminded => ("paged", "reminded that this is acknowledged and still open".to_owned()),
        PageReason::Message { channel, rule, waited, outcome, .. } => {
            ("message", message(*channel, *rule, *waited, outcome))
        }
        PageReason::Cancelled { count, reason } => {
            let messages = timeline_text::counted(*count, "message");
            ("cancelled", format!("{messages} not sent: {}", timeline_text::cancel_reason(*reason)))
        }
        PageReason::Planned { channel, rule, due, delay, .. } => {
            let (channel, rule) = (
                channel.log_name(),
                if delay.is_some() { untimed_suffix(*rule) } else { rule_suffix(*rule) },
            );
            let why = delay.map_or("", delay_suffix);
            ("planned", format!("a message by {channel} is due {due}{rule}{why}"))
        }
        PageReason::Acknowledged => ("acted", "acknowledged it".to_owned()),
        PageReason::Resolved => ("acted", "resolved it".to_owned()),
        PageReason::Snoozed { until } => ("acted", format!("snoozed it until {until}")),
        PageReason::Replied(Reply::Joined) => ("acted", "helps".to_owned()),
        PageReason::Replied(Reply::Declined) => ("acted", "declined to help".to_owned()),
        PageReason::Replied(_) => ("acted", "need not help any more".to_owned()),
        PageReason::NoContactMethod => {
            ("unreachable", "has no contact method, so a page reaches nobody".to_owned())
        }
        PageReason::NoRule(urgency) => (
            "no_rule",
            format!(
                "has no notification rule for {} urgency; the first contact method is used at once",
                urgency.as_str()
            ),
        ),
        PageReason::NotOnCall { level, schedule, instead, absent } => {
            let schedule = view.name(*schedule);
            let who = instead.map_or("nobody".into(), |user| view.name(user));
            let text = if *absent {
                format!("absent when level {level} was paged; {who} stood in by schedule {schedule}")
            } else {
                format!("not on call when level {level} was paged; by schedule {schedule} {who} was")
            };
            ("passed_over", text)
        }
        PageReason::Away { level } => {
            ("passed_over", format!("away when level {level} was paged, while somebody else was there"))
        }
        PageReason::NotTheirTurn { level } => {
            ("passed_over", format!("it was somebody else's turn when level {level} was paged"))
        }
        PageReason::NotYet { level, schedule, stopped } => {
            let by = schedule.map(|id| format!(", schedule {}", view.name(id))).unwrap_or_default();
            let why = stop_reason(view, incident, stopped);
            ("passed_over", format!("level {level}{by} was not paged: {why}"))
        }
    }
}

fn stop_reason(view: &View<'_>, incident: &Incident, stopped: &EscalationStop) -> String {
    let agent = |by| timeline_text::agent_name(view, incident, by);
    match stopped {
        EscalationStop::Waits(at) => format!("it comes {at} at the earliest, if nobody acknowledges"),
        EscalationStop::Held(hold) => crate::services::rule_text::hold_text(view, hold),
        EscalationStop::Acknowledged { by, at } => format!("{} had acknowledged {at}", agent(*by)),
        EscalationStop::Snoozed { by, until } => format!("{} had snoozed it until {until}", agent(*by)),
        EscalationStop::Resolved { at } => format!("it was resolved {at}"),
        EscalationStop::ByHand { by, at } => format!("{} had assigned it to somebody {at}", agent(*by)),
        EscalationStop::Ended => "escalation had ended, or the policy was changed since".to_owned(),
    }
}

fn message(channel: Channel, rule: MatchedRule, waited: Option<Duration>, outcome: &NotifyOutcome) -> String {
    // The timeline has only the time of the outcome, not which of these it was.
    let cause = if channel.spec().bundles { "in a bundle or for the provider" } else { "for the receiver" };
    let rule = match waited {
        Some(waited) => {
            format!("{}, after it had waited {} {cause}", untimed_suffix(rule), duration_text(waited))
        }
        None => rule_suffix(rule),
    };
    let channel = channel.log_name();
    match outcome {
        NotifyOutcome::Sent { .. } => format!("told by {channel}{rule}"),
        NotifyOutcome::Failed { reason } => {
            format!("could not be told by {channel}{rule}{}", timeline_text::after_colon(reason))
        }
        NotifyOutcome::Unknown { reason } => {
            let because = timeline_text::after_colon(reason);
            format!("may have been told by {channel}{rule}; that is unknown{because}")
        }
        NotifyOutcome::Undelivered { reason, .. } => {
            format!("the message by {channel} did not arrive{}", timeline_text::after_colon(reason))
        }
    }
}

fn delay_suffix(delay: MessageDelay) -> &'static str {
    match delay {
        MessageDelay::Bundled => "; it waits a moment, so that one message has all that is new",
        MessageDelay::Limited => {
            "; it waits for the next message to this contact method, which has got as many as it may within an hour"
        }
        MessageDelay::Retried => "; the provider did not accept it before",
    }
}

/// For a message that waits, which did not come at once.
fn untimed_suffix(rule: MatchedRule) -> String {
    if rule == MatchedRule::Rule(Duration::ZERO) {
        ", as a notification rule says".to_owned()
    } else {
        rule_suffix(rule)
    }
}

fn rule_suffix(rule: MatchedRule) -> String {
    match rule {
        MatchedRule::Rule(Duration::ZERO) => ", as a notification rule says, at once".to_owned(),
        MatchedRule::Rule(delay) => format!(", as a notification rule says, after {}m", delay.as_secs() / 60),
        MatchedRule::NoRule => ", without a notification rule for this urgency".to_owned(),
        MatchedRule::Unknown => ", by none of the current notification rules".to_owned(),
    }
}

/// An incident's status, and what happens next.
pub(crate) fn status_text(view: &View<'_>, incident: &Incident) -> String {
    let head = format!("#{} {}: {}", incident.number, incident.title, incident.status.as_str());
    let tail = match (&incident.status, &incident.hold) {
        (Status::Resolved { at, .. }, _) => format!("since {at}"),
        (_, Some(hold)) => crate::services::rule_text::hold_text(view, hold),
        (Status::Acknowledged, None) => {
            let by =
                incident.acknowledgements.iter().map(|it| timeline_text::agent_name(view, incident, it.by));
            let until = incident.unacknowledge_at.map(|at| format!(", until {at}")).unwrap_or_default();
            let snoozed = if incident.snoozed { ", snoozed" } else { "" };
            format!("by {}{snoozed}{until}", by.collect::<Vec<_>>().join(", "))
        }
        (Status::Triggered, None) => match (incident.escalation.next_at, incident.escalation.exhausted) {
            (Some(at), _) => format!("in level {}, the next comes {at}", incident.escalation.level),
            (None, true) => "all levels have been paged, and nobody else is left".to_owned(),
            (None, false) => "it was assigned by hand, and the policy waits".to_owned(),
        },
    };
    format!("{head}, {} urgency; {tail}", incident.urgency.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_waited_did_not_come_at_once() {
        let (rule, sent) = (MatchedRule::Rule(Duration::ZERO), NotifyOutcome::Sent { receipt: "r".into() });
        assert_eq!(
            message(Channel::Sms, rule, None, &sent),
            "told by sms, as a notification rule says, at once"
        );
        assert_eq!(
            message(Channel::Sms, rule, Some(Duration::from_secs(27)), &sent),
            "told by sms, as a notification rule says, after it had waited 27 s in a bundle or for the provider"
        );
    }
}
