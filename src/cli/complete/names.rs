//! Names for shell completion: which kind of name each argument accepts, and how to fetch the names.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::contexts::{Contexts, Prompting};
use pd_client::{Request, Timeouts};
use pd_commands::session::Session;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::reference::AnyObject;
use pd_wire::{endpoints, param};
use serde::{Deserialize, Serialize};

/// Maximum number of names that are fetched and offered.
const NAMES_MAX: usize = 100;
/// Maximum length of the description that is shown next to a name.
const HELP_MAX: usize = 72;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum NameKind {
    OpenIncident,
    /// Any incident, open or closed.
    Incident,
    Context,
    Object(Kind),
}

impl NameKind {
    /// Returns the kind of name that an argument accepts, based on its command, ID and placeholder.
    pub(super) fn for_argument(command: &[&str], id: &str, placeholder: &str) -> Option<Self> {
        match (command, id, placeholder) {
            (_, "context", "NAME")
            | (["context", "use" | "set" | "show" | "remove" | "rename"], "name", _) => Some(Self::Context),
            (["show" | "log" | "explain" | "note"], _, "INCIDENT") => Some(Self::Incident),
            (_, _, "INCIDENT") => Some(Self::OpenIncident),
            _ => {
                let kind = Kind::ALL.iter().find(|kind| kind.names().placeholder == placeholder);
                kind.map(|kind| Self::Object(*kind))
            }
        }
    }

    /// Returns the name of this kind's cache file, without the extension.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::OpenIncident => "open",
            Self::Incident => "incidents",
            Self::Context => "contexts",
            Self::Object(kind) => kind.names().plural,
        }
    }
}

/// A completion candidate: the words that identify an object, and a description.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Name {
    /// The words in order of preference. If nothing has been typed yet, only the first word is offered.
    pub(super) words: Vec<String>,
    #[serde(default)]
    pub(super) help: String,
}

impl Name {
    fn from_incident(incident: &Incident) -> Self {
        let key = incident.incident_key.as_deref().unwrap_or_default();
        let help = format!("{} ({}, {})", incident.title, incident.status, incident.service.name());
        Self::new(&[&incident.incident_number.to_string(), &incident.head.id, key], &help)
    }

    fn from_object(object: &AnyObject) -> Self {
        let name = object.display_name().unwrap_or_default();
        match &object.email {
            Some(email) => Self::new(&[email, name], name),
            None => Self::new(&[name, &object.head.id], object.description.as_deref().unwrap_or_default()),
        }
    }

    fn new(words: &[&str], help: &str) -> Self {
        // Replace control characters, because the shell prints the description on one line without escaping it.
        let help: String =
            help.chars().map(|c| if c.is_control() { ' ' } else { c }).take(HELP_MAX).collect();
        let usable = words.iter().filter(|word| !word.is_empty() && !word.chars().any(char::is_control));
        Self { words: usable.map(|&word| word.to_owned()).collect(), help: help.trim().to_owned() }
    }

    pub(super) fn matching_word(&self, prefix: &str) -> Option<&str> {
        self.words.iter().find(|word| word.starts_with(prefix)).map(String::as_str)
    }
}

pub(super) enum Lookup {
    Names(Vec<Name>),
    /// The server responded with an error.
    Failed,
    /// The server did not respond, or no server is configured.
    Unavailable,
}

pub(super) fn fetch_names(session: &Session, kind: NameKind, timeout: Duration) -> Lookup {
    if matches!(kind, NameKind::Context) {
        return contexts(session).map_or(Lookup::Failed, Lookup::Names);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let client = session
        .target_for(Prompting::Forbidden(timeout))
        .and_then(|target| session.client_with(target, Timeouts { attempt: timeout, total: Duration::ZERO }));
    let (Ok(runtime), Ok(client)) = (runtime, client) else { return Lookup::Unavailable };
    let fetched = if let NameKind::Object(kind) = kind {
        let request = Request::from(&endpoints::list(kind));
        let listed = runtime.block_on(client.list_at::<AnyObject>(&request, kind.names().plural, NAMES_MAX));
        listed.map(|listed| listed.items.iter().map(|object| Name::from_object(object)).collect())
    } else {
        let mut request = pd_client::incidents::newest_first();
        if matches!(kind, NameKind::OpenIncident) {
            request = request.with(param::STATUSES, "triggered").with(param::STATUSES, "acknowledged");
        }
        let listed = runtime.block_on(client.list(&request, NAMES_MAX));
        listed.map(|listed| listed.items.iter().map(|incident| Name::from_incident(incident)).collect())
    };
    let found: Vec<Name> = match fetched {
        Ok(found) => found,
        Err(error) if error.is_unavailable() => return Lookup::Unavailable,
        Err(_) => return Lookup::Failed,
    };
    let names = found.into_iter().filter(|name| !name.words.is_empty());
    let me = Name { words: vec!["me".to_owned()], help: "the current user".to_owned() };
    Lookup::Names(names.chain((kind == NameKind::Object(Kind::User)).then_some(me)).collect())
}

fn contexts(session: &Session) -> Option<Vec<Name>> {
    let contexts = Contexts::load(&session.contexts_file().ok()?).ok()?;
    let name = |context: &pd_client::contexts::Context| Name {
        words: vec![context.name.clone()],
        help: context.urls.first().map(ToString::to_string).unwrap_or_default(),
    };
    Some(contexts.all().map(name).collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use pd_wire::tolerant;
    use serde_json::json;

    use super::*;

    #[test]
    fn each_argument_maps_to_its_completion_kind() {
        for (command, id, value, expected) in [
            (&["ack"][..], "incidents", "INCIDENT", Some(NameKind::OpenIncident)),
            (&["show"], "incident", "INCIDENT", Some(NameKind::Incident)),
            (&["responder", "add"], "incident", "INCIDENT", Some(NameKind::OpenIncident)),
            (&["list"], "service", "SERVICE", Some(NameKind::Object(Kind::Service))),
            (&["context", "use"], "name", "NAME", Some(NameKind::Context)),
            (&["context", "add"], "name", "NAME", None),
            (&["list"], "context", "NAME", Some(NameKind::Context)),
            (&["trigger"], "source", "NAME", None),
            (&["trigger"], "routing_key", "KEY", None),
            (&["maintenance", "end"], "name", "WINDOW", Some(NameKind::Object(Kind::Window))),
        ] {
            assert_eq!(NameKind::for_argument(command, id, value), expected, "{command:?} {id}");
        }
    }

    #[test]
    fn incident_completion_prefers_number_over_id_and_key() {
        let incident = json!({"incident_number": 12, "id": "Q1A2B3C4D5E6F7", "incident_key": "disk-db-1",
            "title": "disk\u{1b}[2J full", "status": "triggered", "service": {"summary": "database"}});
        let name = Name::from_incident(&tolerant::read(&incident).unwrap());
        for (prefix, expected) in [
            ("", Some("12")),
            ("1", Some("12")),
            ("Q1", Some("Q1A2B3C4D5E6F7")),
            ("disk", Some("disk-db-1")),
            ("x", None),
        ] {
            assert_eq!(name.matching_word(prefix), expected, "{prefix}");
        }
        assert_eq!(name.help, "disk [2J full (triggered, database)");
    }
}
