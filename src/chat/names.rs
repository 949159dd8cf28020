//! Finds the objects and incidents that a command names. A partial name is never enough, because the command runs
//! without a prompt.

use pd_api::Error;
use pd_base::config::nearest;
use pd_base::error_text::excerpt;
use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_channels::chat::Action;
use pd_domain::id::{IncidentNumber, LongId, ObjectId, PriorityId, UserId};
use pd_domain::state::State;

use crate::caller::Caller;

const CHOICES_MAX: usize = 5;

impl Caller<'_> {
    pub(crate) async fn find(&self, kind: Kind, name: &str) -> Result<ObjectId, Error> {
        Ok(self.find_among(&[kind], name).await?.1)
    }

    /// Finds an object of one of these kinds. A prefix such as `team/` selects the kind.
    pub(crate) async fn find_among(&self, kinds: &[Kind], typed: &str) -> Result<(Kind, ObjectId), Error> {
        let prefixed = typed.split_once('/').and_then(|(prefix, name)| {
            Some((kinds.iter().position(|kind| prefix.eq_ignore_ascii_case(prefix_of(*kind)))?, name))
        });
        let (kinds, name) = prefixed.map_or((kinds, typed), |(index, name)| (&kinds[index..=index], name));
        if kinds.contains(&Kind::User)
            && let Some(user) = self.mentioned_user(name).await?
        {
            return Ok((Kind::User, user.into()));
        }
        let state = self.state();
        let name = name.trim_start_matches('@');
        let mut found = Vec::new();
        for kind in kinds {
            found.extend(self.matches(&state, *kind, name).into_iter().map(|id| (*kind, id)));
        }
        // A policy is often named after its service or team, and pages the same people.
        if found.iter().any(|(kind, _)| *kind != Kind::Policy) {
            found.retain(|(kind, _)| *kind != Kind::Policy);
        }
        match found[..] {
            [only] => Ok(only),
            [] => Err(not_found(&state, kinds, name)),
            _ => {
                let choices =
                    found.iter().map(|(kind, id)| format!("`{}`", self.full_name(&state, *kind, *id)));
                Err(Error::invalid(format!(
                    "`{name}` is ambiguous; use one of {}",
                    some_of(choices, CHOICES_MAX)
                )))
            }
        }
    }

    /// Returns the user for `me`, or for a mention that the platform has resolved to a member.
    async fn mentioned_user(&self, name: &str) -> Result<Option<UserId>, Error> {
        if name.eq_ignore_ascii_case("me") {
            return Ok(Some(self.user()?.id));
        }
        let Action::Command { line, .. } = &self.request.action else { return Ok(None) };
        let Some((_, id)) = line.mentions.iter().find(|(mention, _)| mention.eq_ignore_ascii_case(name))
        else {
            return Ok(None);
        };
        let member = self.service.app.platform.member(id).await.map_err(|error| {
            Error::invalid(format!(
                "pd cannot look up {name}: {error}. Type the person's name without the @."
            ))
        })?;
        match member.email.and_then(|email| self.service.user_with_email(&email)) {
            Some(user) => Ok(Some(user.id)),
            None => Err(Error::invalid(format!(
                "no pd account has the email address of {name}; type their name in pd, without the @"
            ))),
        }
    }

    /// Returns the objects with this ID or name. A user also goes by an email address, its local part and a first
    /// name. All of those count equally, so that `ann` never picks one Ann over another.
    fn matches(&self, state: &State, kind: Kind, name: &str) -> Vec<ObjectId> {
        let Some(table) = state.table(kind) else { return Vec::new() };
        if let Some(id) = name.parse().ok().filter(|id| table.object(*id).is_some()) {
            return vec![id];
        }
        if kind != Kind::User {
            return table.ids_by_name(name);
        }
        if let Some(user) = self.service.user_with_email(name) {
            return vec![user.id.into()];
        }
        let wanted = name.to_lowercase();
        let users = state.users.values().filter(|user| {
            let email = self.service.email_of(user);
            let names = [Some(&*user.name), user.name.split_whitespace().next(), email.split('@').next()];
            names.into_iter().flatten().any(|known| known.to_lowercase() == wanted)
        });
        users.map(|user| user.id.into()).collect()
    }

    /// Returns a name that finds only this object.
    fn full_name(&self, state: &State, kind: Kind, id: ObjectId) -> String {
        if let Some(user) = state.users.get(&UserId::from(id)) {
            return self.service.email_of(user);
        }
        let name =
            format!("{}/{}", prefix_of(kind), state.object(kind, id).map_or("", |object| object.name()));
        if name.contains(' ') { format!("\"{name}\"") } else { name }
    }

    /// Finds an incident by its number, its ID or the dedup key of an open incident.
    pub(crate) fn find_incident(&self, typed: &str) -> Result<IncidentNumber, Error> {
        let state = self.state();
        if let Some(number) = incident_number(typed).or_else(|| by_long_id(&state, typed)) {
            return Ok(number);
        }
        let open = state.incidents.values().filter(|incident| incident.is_open());
        let mut keyed = open.filter(|incident| incident.key().is_some_and(|key| key.as_str() == typed));
        match (keyed.next(), keyed.next()) {
            (Some(only), None) => Ok(only.number),
            (Some(first), Some(second)) => Err(Error::invalid(format!(
                "several incidents have this dedup key, such as #{} and #{}; use a number",
                first.number, second.number
            ))),
            (None, _) => Err(Error::not_found(format!(
                "`{}` is not an incident; `{} list` shows their numbers, and `-m` adds a text",
                excerpt(typed),
                self.slash()
            ))),
        }
    }

    pub(crate) fn find_priority(&self, name: &str) -> Result<PriorityId, Error> {
        let level = name.trim().trim_start_matches(['P', 'p']).parse::<u64>().ok();
        let found = level.filter(|level| (1..=5).contains(level)).zip(self.state().account.clone());
        let id = found.map(|(level, account)| account.id_key.priority(level - 1));
        id.ok_or_else(|| Error::invalid(format!("`{}` is not a priority; use P1 to P5", excerpt(name))))
    }
}

/// Parses `12` or `#12`.
pub(crate) fn incident_number(typed: &str) -> Option<IncidentNumber> {
    let typed = typed.trim_matches('`');
    let digits = typed.strip_prefix('#').unwrap_or(typed).trim_end_matches([',', ':', '.']);
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| is_number).map(IncidentNumber::new)
}

pub(crate) fn by_long_id(state: &State, id: &str) -> Option<IncidentNumber> {
    match state.account.as_ref()?.long_ids().decode(id)? {
        LongId::Incident(number) => Some(number),
        LongId::Alert(..) | LongId::LogEntry(..) => None,
    }
}

fn prefix_of(kind: Kind) -> &'static str {
    if kind == Kind::Policy { "policy" } else { kind.names().singular }
}

fn not_found(state: &State, kinds: &[Kind], name: &str) -> Error {
    let mut known: Vec<&str> = Vec::new();
    for kind in kinds {
        match kind {
            Kind::User => known.extend(state.users.values().map(|user| &*user.name)),
            Kind::Team => known.extend(state.teams.values().map(|team| &*team.name)),
            Kind::Service => known.extend(state.services.values().map(|service| &*service.name)),
            Kind::Policy => known.extend(state.policies.values().map(|policy| &*policy.name)),
            Kind::Schedule => known.extend(state.schedules.values().map(|schedule| &*schedule.name)),
            _ => {}
        }
    }
    let lowercase = name.to_lowercase();
    let containing = || known.iter().copied().find(|other| other.to_lowercase().contains(&lowercase));
    let hint = match nearest(name, known.iter().copied()).or_else(containing) {
        Some(similar) if similar.contains(' ') => format!("; did you mean `\"{similar}\"`?"),
        Some(similar) => format!("; did you mean `{similar}`?"),
        None => String::new(),
    };
    let labels: Vec<_> = kinds.iter().map(|kind| kind.names().label).collect();
    Error::not_found(format!("no {} is called `{}`{hint}", labels.join(" or "), excerpt(name)))
}
