//! Sample messages for channel tests.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::access::actor::Agent;
use pd_domain::event::{DedupKey, EventAddress, EventExcerpt, Severity};
use pd_domain::id::{IdKey, IncidentNumber, IntegrationId, LongId};
use pd_domain::incident::{Alert, Assignment, Escalation, Incident, PageId, Status};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::user::Urgency;
use uuid::Uuid;

use crate::notify::transport::{AboutIncident, Addressee, Message, MessageKind};

const OPENED: Timestamp = Timestamp::from_millis(1_767_596_400_250);

/// A page to Ann about one incident.
pub fn message() -> Message {
    message_about(vec![about(7, "disk full on db1")])
}

/// The page from `message`, sent to a different address.
pub fn message_to(address: impl Into<String>) -> Message {
    let mut message = message();
    message.to.address = address.into();
    message
}

/// A test message, optionally with the verification code for a new address.
pub fn test_message(code: Option<&str>) -> Message {
    let kind = MessageKind::Test { code: code.map(str::to_owned), urgency: Urgency::High };
    Message { kind, ..message() }
}

pub fn message_about(about: Vec<AboutIncident>) -> Message {
    Message {
        id: Some(NotificationId::new(PageId::new(0, 12), 0)),
        to: Addressee {
            recipient: Recipient::User("PANN001".parse().expect("an id")),
            name: "Ann Ångström".into(),
            zone: Zone::named_or_utc("Europe/Berlin"),
            address: "ann@example.com".to_owned(),
            secret: None,
            headers: Vec::new(),
            wants_short: false,
        },
        kind: MessageKind::Incidents(about),
        may_repeat: false,
        has_credential: false,
        original_id: None,
        token: Some("tokenofall".to_owned()),
        text: None,
        public_url: "https://pd.example.com".into(),
        at: OPENED,
    }
}

/// An incident that was opened by one alert.
pub fn about(number: u64, title: &str) -> AboutIncident {
    let number = IncidentNumber::new(number);
    let id = IdKey::new([1, 2]).encode(LongId::Incident(number));
    let user = "PANN001".parse().expect("an id");
    AboutIncident {
        purpose: Purpose::Triggered,
        explanation: None,
        events: Vec::new(),
        incident: Arc::new(incident(number, title)),
        service_name: "Shop".into(),
        policy_name: "default".into(),
        priority: None,
        lead_name: None,
        teams: Vec::new(),
        assignees: vec![(user, "Ann Ångström".into())],
        entry: None,
        self_url: format!("https://pd.example.com/incidents/{id}"),
        html_url: format!("https://pd.example.com/i/{number}?key=abc&x=1"),
        reply_url: Some("https://pd.example.com/a/tokenofone".to_owned()),
        id,
    }
}

fn incident(number: IncidentNumber, title: &str) -> Incident {
    let integration: IntegrationId = "PINT001".parse().expect("an id");
    Incident {
        number,
        title: title.into(),
        service: "PSERV01".parse().expect("an id"),
        urgency: Urgency::High,
        priority: None,
        policy: "PPOL001".parse().expect("an id"),
        incident_key: None,
        details: None,
        conference_bridge: None,
        lead: None,
        merged: Vec::new(),
        is_manual_page: false,
        status: Status::Triggered,
        created_at: OPENED,
        updated_at: OPENED,
        status_changed_at: OPENED,
        status_changed_by: Agent::Integration(integration),
        assignments: vec![Assignment { user: "PANN001".parse().expect("an id"), at: OPENED }],
        acknowledgements: Vec::new(),
        escalation: Escalation::default(),
        unacknowledge_at: None,
        snoozed: false,
        remind_at: None,
        hand_over_at: None,
        auto_resolve_at: None,
        urgency_change: None,
        responders: Vec::new(),
        subscribers: Vec::new(),
        acted: None,
        handled_by: Vec::new(),
        hold: None,
        group: None,
        alerts: vec![alert(integration, title)],
        timeline: Vec::new(),
        revision: 1,
    }
}

fn alert(integration: IntegrationId, title: &str) -> Alert {
    let event = EventAddress { intake: Uuid::nil(), seq: 1, index: 0 };
    Alert {
        integration,
        dedup_key: DedupKey::new("db1/disk"),
        digest: EventExcerpt {
            summary: title.into(),
            source: "db1".into(),
            severity: Severity::Critical,
            component: Some("postgres".into()),
            group: None,
            class: Some("disk".into()),
        },
        resolved_at: None,
        created_at: OPENED,
        first: event,
        latest: event,
        latest_at: OPENED,
        other_intake_at: None,
        events: 1,
        moved: None,
        amended: None,
    }
}
