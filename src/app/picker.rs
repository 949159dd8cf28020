//! Searchable pickers: a text field with a `<datalist>` of suggestions, which needs no JavaScript.
//!
//! A picker accepts a suggestion, a name, an ID or a user's email address, but never a partial or ambiguous name.

use std::sync::LazyLock;

use askama::Template;
use pd_base::config::nearest;
use pd_base::error_text::excerpt;
use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_domain::id::{ObjectId, UserId};
use pd_domain::query::on_call::cover::may_respond;
use pd_domain::state::State;
use pd_wire::rest::reference::ReferenceInput;

use crate::context::AppContext;

/// Maximum number of suggestions of each kind. The other names can still be typed.
const SUGGESTIONS_MAX: usize = 1_000;
const ALTERNATIVES_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Picker {
    /// The ID of the `<datalist>`.
    pub(crate) id: &'static str,
    noun: &'static str,
    pub(crate) kinds: &'static [Kind],
}

const fn picker(id: &'static str, noun: &'static str, kinds: &'static [Kind]) -> Picker {
    Picker { id, noun, kinds }
}

pub(crate) const PEOPLE: Picker = picker("people", "person", &[Kind::User]);
pub(crate) const TEAMS: Picker = picker("teams", "team", &[Kind::Team]);
pub(crate) const POLICIES: Picker = picker("policies", "escalation policy", &[Kind::Policy]);
pub(crate) const SCHEDULES: Picker = picker("schedules", "schedule", &[Kind::Schedule]);
pub(crate) const SERVICES: Picker = picker("services", "service", &[Kind::Service]);
pub(crate) const CHANNELS: Picker = picker("channels", "team channel", &[Kind::TeamChannel]);
pub(crate) const TARGETS: Picker =
    picker("targets", "schedule, team or person", &[Kind::Schedule, Kind::Team, Kind::User]);
pub(crate) const PAGEABLE: Picker =
    picker("pageable", "team, service or person", &[Kind::Team, Kind::Service, Kind::User]);

#[derive(Template)]
#[template(path = "suggestions.html")]
pub(crate) struct Suggestions {
    pub(crate) id: &'static str,
    /// Each value, with a remark that may be empty.
    pub(crate) options: Vec<(String, String)>,
}

impl Suggestions {
    pub(crate) fn time_zones() -> Self {
        const REGIONS: [&str; 8] =
            ["Africa/", "America/", "Asia/", "Atlantic/", "Australia/", "Europe/", "Pacific/", "UTC"];
        static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
            let all = jiff::tz::db().available().map(|name| name.to_string());
            all.filter(|name| REGIONS.iter().any(|region| name.starts_with(region))).collect()
        });
        Self { id: "zones", options: NAMES.iter().map(|name| (name.clone(), String::new())).collect() }
    }
}

impl Picker {
    pub(crate) fn suggestions(self, cx: &AppContext) -> Suggestions {
        self.suggestions_with(cx, |_, _| Some(String::new()))
    }

    /// Leaves out the users who cannot respond to a page.
    pub(crate) fn responders(self, cx: &AppContext) -> Suggestions {
        self.suggestions_with(cx, |_, id| may_respond(&cx.cx.state, id.into()).then(String::new))
    }

    /// Suggests the objects for which there is a remark.
    pub(crate) fn suggestions_with(
        self,
        cx: &AppContext,
        remark: impl Fn(Kind, ObjectId) -> Option<String>,
    ) -> Suggestions {
        let mut options = Vec::new();
        for &kind in self.kinds {
            let remarks = ids_in_order(&cx.cx.state, kind).filter_map(|id| Some((id, remark(kind, id)?)));
            options
                .extend(remarks.take(SUGGESTIONS_MAX).map(|(id, remark)| (self.label(cx, kind, id), remark)));
        }
        Suggestions { id: self.id, options }
    }

    /// Returns the shortest text that identifies the object in this picker.
    pub(crate) fn label(self, cx: &AppContext, kind: Kind, id: ObjectId) -> String {
        let state = &cx.cx.state;
        let mut label =
            state.object(kind, id).map_or_else(|| id.to_string(), |object| object.name().to_owned());
        if let Some(user) = state.users.get(&UserId::from(id))
            && (label.contains('@') || state.users.with_name(&label).nth(1).is_some())
        {
            label += &format!(" <{}>", cx.cx.open_or_empty(user, &user.email));
        }
        label + &self.suffix(kind)
    }

    pub(crate) fn resolve(self, cx: &AppContext, typed: &str) -> Result<(Kind, ObjectId), String> {
        let typed = typed.trim();
        let of_kind = |kind: Kind, name: &str| find(cx, kind, name).into_iter().map(move |id| (kind, id));
        let suffixed =
            self.kinds.iter().find_map(|kind| Some((*kind, typed.strip_suffix(&self.suffix(*kind))?)));
        let found: Vec<_> = match suffixed {
            Some((kind, name)) => of_kind(kind, name).collect(),
            None => self.kinds.iter().flat_map(|kind| of_kind(*kind, typed)).collect(),
        };
        match found[..] {
            [only] => Ok(only),
            [] => Err(self.not_found(cx, &excerpt(typed))),
            _ => {
                let labels = found.iter().map(|(kind, id)| format!("`{}`", self.label(cx, *kind, *id)));
                Err(format!("`{typed}` is ambiguous; choose one of {}", some_of(labels, ALTERNATIVES_MAX)))
            }
        }
    }

    pub(crate) fn reference(self, cx: &AppContext, typed: &str) -> Result<ReferenceInput, String> {
        self.resolve(cx, typed).map(|(kind, id)| ReferenceInput::new(kind, id.as_str()))
    }

    fn suffix(self, kind: Kind) -> String {
        match kind {
            _ if self.kinds.len() == 1 => String::new(),
            Kind::User => " (person)".to_owned(),
            _ => format!(" ({})", kind.names().label),
        }
    }

    fn not_found(self, cx: &AppContext, typed: &str) -> String {
        if typed.is_empty() {
            return format!("no {} is selected", self.noun);
        }
        let all = self.suggestions(cx).options;
        let labels = || all.iter().map(|(label, _)| label.as_str());
        let lowercase = typed.to_lowercase();
        let similar = labels()
            .find(|label| label.to_lowercase().contains(&lowercase))
            .or_else(|| nearest(typed, labels()));
        let hint = similar.map_or_else(
            || "choose one from the list".to_owned(),
            |label| format!("did you mean `{label}`?"),
        );
        format!("no {} is called `{typed}`; {hint}", self.noun)
    }
}

impl AppContext {
    /// Returns a current or former user's name. Users who share a name are told apart by their email addresses.
    pub(crate) fn person(&self, user: UserId) -> String {
        if self.cx.state.users.contains_key(&user) {
            return PEOPLE.label(self, Kind::User, user.into());
        }
        self.cx.state.user_name(user).map_or_else(|| user.to_string(), ToString::to_string)
    }

    /// Like [`Self::person`], for a user in an API response. A plan can name a user who has no ID yet.
    pub(crate) fn person_in_response(&self, id: Option<&str>, name: &str) -> String {
        id.and_then(|id| id.parse().ok()).map_or_else(|| name.to_owned(), |user| self.person(user))
    }
}

/// Returns the objects with this email address, ID or name.
pub(crate) fn find(cx: &AppContext, kind: Kind, text: &str) -> Vec<ObjectId> {
    let Some(table) = cx.cx.state.table(kind) else { return Vec::new() };
    if kind == Kind::User && text.contains('@') {
        let email = text.rsplit('<').next().unwrap_or(text).trim_end_matches('>');
        return Vec::from_iter(table.id_by_unique_key(&cx.cx.deps().keyring.fingerprint(email)));
    }
    match text.parse() {
        Ok(id) if table.object(id).is_some() => vec![id],
        _ => table.ids_by_name(text),
    }
}

/// Returns the IDs of a kind's objects, ordered by name.
pub(crate) fn ids_in_order(state: &State, kind: Kind) -> Box<dyn Iterator<Item = ObjectId> + '_> {
    match kind {
        Kind::User => Box::new(state.users.by_name().map(Into::into)),
        Kind::Team => Box::new(state.teams.by_name().map(Into::into)),
        Kind::Schedule => Box::new(state.schedules.by_name().map(Into::into)),
        Kind::Policy => Box::new(state.policies.by_name().map(Into::into)),
        Kind::Service => Box::new(state.services.by_name().map(Into::into)),
        Kind::TeamChannel => Box::new(state.team_channels.by_name()),
        _ => Box::new(std::iter::empty()),
    }
}
