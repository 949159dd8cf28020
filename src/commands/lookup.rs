//! Looks up configuration objects by ID, name, partial name or email address.

use std::borrow::Borrow;

use pd_base::kind::Kind;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Request, Typed};
use pd_wire::rest::reference::{AnyObject, Reference};
use pd_wire::rest::schedule::Schedule;
use pd_wire::tolerant;
use pd_wire::{endpoints, param};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::{CliError, Exit, report};
use super::output::escape;
use super::session::Session;

pub(super) const NAME_SCHEDULE: &str = "specify a schedule, as an argument or with --schedule; see --help";

/// Returns the command that lists objects of this kind.
fn list_command(kind: Kind) -> String {
    let names = kind.names();
    match names.command {
        Some(command) => format!("pd {command} list"),
        None => format!("pd api GET /{}", names.plural),
    }
}

/// Returns a hint for a request to `path` that failed with "not found". The hint usually suggests the command that
/// lists objects of the missing kind.
pub(super) fn list_hint(path: &str, is_unknown_path: bool) -> Option<String> {
    const OTHERS: [(&str, &str); 7] = [
        ("cover_requests", "run `pd cover list` to list cover requests"),
        ("incidents", "run `pd list --all` to list incidents"),
        ("overrides", "run `pd override list SCHEDULE` to list overrides"),
        ("notes", "run `pd api GET /incidents/INCIDENT/notes` to list notes"),
        ("links", "run `pd show INCIDENT -o json` to see the incident's links"),
        ("drills", "run `pd drill report` to list past drills"),
        (
            "undo",
            "you can undo an action for 10 minutes, unless someone else has acted on the incident since",
        ),
    ];
    let hint_for = |part: &str| {
        let other = OTHERS.iter().find(|(collection, _)| *collection == part);
        let kind = || {
            Kind::from_plural(part)
                .map(|kind| format!("run `{}` to see what is available", list_command(kind)))
        };
        other.map(|(_, hint)| (*hint).to_owned()).or_else(kind)
    };
    // The last collection named in the path determines the kind of the missing object.
    path.rsplit('/')
        .find_map(hint_for)
        .or_else(|| is_unknown_path.then(|| "the server does not recognize this API path".to_owned()))
}

/// Fetches the user who owns the token.
async fn current_user(client: &Client) -> anyhow::Result<Typed<AnyObject>> {
    match client.one_at(&Request::from(&endpoints::GET_CURRENT_USER.call()), "user").await {
        Err(pd_client::Error::Rejected { .. }) => {
            let message = "this is an account token, not a user token";
            Err(CliError::usage(message, "create a user token with `pd key create LABEL --user USER`").into())
        }
        result => Ok(result?),
    }
}

pub(super) async fn current_user_id(client: &Client) -> anyhow::Result<String> {
    Ok(current_user(client).await?.into_inner().head.id)
}

/// Finds one object. The user name `me` refers to the token's owner.
///
/// # Errors
/// Returns an error unless exactly one object matches.
pub(super) async fn find(client: &Client, kind: Kind, name: &str) -> anyhow::Result<Typed<AnyObject>> {
    find_cached(client, kind, name, &mut None).await
}

/// Like [`find`], but deserializes the object as `T`.
pub(crate) async fn find_as<T: DeserializeOwned>(
    client: &Client,
    kind: Kind,
    name: &str,
) -> anyhow::Result<Typed<T>> {
    read_as(find(client, kind, name).await?)
}

/// Deserializes an untyped object as `T`.
pub(crate) fn read_as<T: DeserializeOwned>(found: Typed<AnyObject>) -> anyhow::Result<Typed<T>> {
    Ok(Typed::read(found.into_json())?)
}

/// Extracts the ID and names from an object of any kind.
pub(crate) fn any_object(object: &impl Borrow<Value>) -> AnyObject {
    tolerant::read(object.borrow()).unwrap_or_default()
}

/// Like [`find`], but caches the object list in `fetched` for later lookups.
async fn find_cached(
    client: &Client,
    kind: Kind,
    name: &str,
    fetched: &mut Option<Vec<Typed<AnyObject>>>,
) -> anyhow::Result<Typed<AnyObject>> {
    let name = strip_kind(kind, name);
    if kind == Kind::User && name.eq_ignore_ascii_case("me") {
        return current_user(client).await;
    }
    if let Some(call) = endpoints::get(kind, name).filter(|_| is_id(name)) {
        match client.one_at(&Request::from(&call), kind.names().singular).await {
            // A name such as `PRIMARY` looks like an ID, so fall back to a search by name.
            Err(pd_client::Error::NotFound { .. }) => {}
            result => return Ok(result?),
        }
    }
    let found = match fetched {
        Some(found) => found,
        None => fetched.insert(fetch_all(client, kind).await?),
    };
    Ok(match_name(kind, found, name)?.clone())
}

pub async fn id(client: &Client, kind: Kind, name: &str) -> anyhow::Result<String> {
    Ok(find(client, kind, name).await?.into_inner().head.id)
}

/// Finds several objects. A name that contains commas is first looked up as a whole. If that finds nothing, the
/// name is treated as a comma-separated list.
pub(super) async fn find_all(
    client: &Client,
    kind: Kind,
    names: &[String],
) -> anyhow::Result<Vec<Typed<AnyObject>>> {
    let mut found = Vec::with_capacity(names.len());
    let mut fetched = None;
    for name in names {
        match find_cached(client, kind, name, &mut fetched).await {
            Err(error)
                if name.contains(',')
                    && is_not_found(&error)
                    && !name.trim_matches([',', ' ']).is_empty() =>
            {
                for part in name.split(',').filter(|part| !part.trim().is_empty()) {
                    found.push(find_cached(client, kind, part, &mut fetched).await?);
                }
            }
            result => found.push(result?),
        }
    }
    Ok(found)
}

pub(super) fn is_not_found(error: &anyhow::Error) -> bool {
    report(error).is_some_and(|report| report.exit == Exit::NotFound)
}

/// Returns the IDs of the named objects, without duplicates.
pub(super) async fn ids(client: &Client, kind: Kind, names: &[String]) -> anyhow::Result<Vec<String>> {
    Ok(references(client, kind, names).await?.into_iter().map(|reference| reference.id).collect())
}

/// Returns the IDs and full names of the named objects, without duplicates.
pub(super) async fn references(
    client: &Client,
    kind: Kind,
    names: &[String],
) -> anyhow::Result<Vec<Reference>> {
    let mut references: Vec<Reference> = Vec::with_capacity(names.len());
    for found in find_all(client, kind, names).await? {
        // Skip duplicates. For example, `me` and a name may refer to the same user.
        if !references.iter().any(|known| known.id == found.head.id) {
            let summary = found.display_name().map(str::to_owned);
            references.push(Reference { summary, ..found.into_inner().head });
        }
    }
    Ok(references)
}

/// Finds an object to delete or end. A partial name requires confirmation, because running the command a second
/// time could otherwise remove another object that matches the same name.
///
/// # Errors
/// Returns an error if [`find`] fails, or if the name is only a partial match and the user does not confirm it.
pub(super) async fn find_for_removal(
    session: &mut Session,
    client: &Client,
    kind: Kind,
    name: &str,
) -> anyhow::Result<Typed<AnyObject>> {
    if is_id(strip_kind(kind, name)) {
        return find(client, kind, name).await;
    }
    let found = fetch_all(client, kind).await?;
    Ok(pick_for_removal(session, kind, &found, name)?.clone())
}

/// Like [`find_for_removal`], but searches only `found`.
pub(super) fn pick_for_removal<'v, I: Borrow<Value>>(
    session: &mut Session,
    kind: Kind,
    found: &'v [I],
    name: &str,
) -> anyhow::Result<&'v I> {
    let name = strip_kind(kind, name);
    let object = match_name(kind, found, name)?;
    if matches!(names::find(found, name), NameMatch::Partial(_)) {
        let full_name = escape(any_object(object).display_name().unwrap_or_default());
        let is_confirmed = session.out.can_prompt()
            && session.out.confirm(&format!("Did you mean {} {full_name}?", kind.names().label))?;
        if !is_confirmed {
            let message = format!("`{}` only partially matches `{full_name}`", escape(name));
            let accepted = if kind == Kind::User { "full name or the email address" } else { "full name" };
            return Err(CliError::usage(message, format!("use the {accepted}; no changes were made")).into());
        }
    }
    Ok(object)
}

pub async fn fetch_all(client: &Client, kind: Kind) -> Result<Vec<Typed<AnyObject>>, pd_client::Error> {
    let mut request = endpoints::list(kind);
    if kind == Kind::Window {
        // List only open maintenance windows, because past ones can be neither ended nor deleted.
        request = request.with(param::WINDOW_STATE, "open");
    }
    client.all_at(&Request::from(&request), kind.names().plural).await
}

/// Strips the kind prefix that `-o name` prints, as in `user/P1A2B3C`.
fn strip_kind(kind: Kind, name: &str) -> &str {
    let name = name.trim();
    name.strip_prefix(kind.names().singular).and_then(|rest| rest.strip_prefix('/')).unwrap_or(name)
}

pub(super) fn is_id(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit();
    name.len() == 7 && name.starts_with('P') && name.chars().all(plain)
}

pub(super) fn match_name<'v, I: Borrow<Value>>(
    kind: Kind,
    found: &'v [I],
    name: &str,
) -> Result<&'v I, CliError> {
    let list = list_command(kind);
    let matched = match names::find(found, name) {
        // IDs start with P too, so an unknown priority such as `P9` can match the ID of another priority by chance.
        NameMatch::Partial(_) | NameMatch::Ambiguous(_)
            if kind == Kind::Priority && name.len() == 2 && name.starts_with(['P', 'p']) =>
        {
            NameMatch::NoMatch
        }
        matched => matched,
    };
    match matched {
        NameMatch::Exact(object) | NameMatch::Partial(object) => Ok(object),
        NameMatch::Ambiguous(matches) => {
            let candidate = |object: AnyObject| {
                let email = object.email.as_ref().map(|email| format!(", {email}")).unwrap_or_default();
                escape(&format!("{} {}{email}", object.head.id, object.display_name().unwrap_or_default()))
            };
            let objects: Vec<_> = matches.into_iter().map(any_object).collect();
            let share_name = objects.windows(2).all(|pair| pair[0].display_name() == pair[1].display_name());
            let remedy = if share_name { "use the ID" } else { "use the full name or the ID" };
            let candidates = objects.into_iter().map(candidate).collect();
            let error = pd_client::Error::Ambiguous { name: escape(name), candidates };
            let hint = format!("{remedy}; run `{list}` to see what is available");
            Err(CliError::usage(error.to_string(), hint))
        }
        NameMatch::NoMatch => {
            let hint = format!("{}run `{list}` to see what is available", did_you_mean(found, name));
            let label = kind.names().label;
            Err(CliError::not_found(format!("{label} `{}` not found", escape(name)), hint))
        }
    }
}

/// Returns the start of a hint that suggests the closest name or email address, or an empty string if none is close.
fn did_you_mean<I: Borrow<Value>>(found: &[I], name: &str) -> String {
    let objects: Vec<_> = found.iter().map(any_object).collect();
    let emails = objects.iter().filter_map(|object| object.email.as_deref()).filter(|_| name.contains('@'));
    let known = objects.iter().filter_map(AnyObject::display_name).chain(emails);
    names::suggest(name, known)
        .map(|closest| format!("did you mean `{}`? ", escape(closest)))
        .unwrap_or_default()
}

/// Fails if an object with this name already exists, because applying a new object would overwrite it.
pub(super) async fn check_new(client: &Client, kind: Kind, name: &str) -> anyhow::Result<()> {
    if exists(client, kind, name).await? {
        let message = format!("{} `{}` already exists", kind.names().label, escape(name));
        return Err(CliError::usage(
            message,
            format!(
                "choose another name, or edit the existing one with `pd {} set`",
                kind.names().command.unwrap_or_default()
            ),
        )
        .into());
    }
    Ok(())
}

pub(super) async fn exists(client: &Client, kind: Kind, name: &str) -> anyhow::Result<bool> {
    let name = name.trim().to_lowercase();
    Ok(fetch_all(client, kind).await?.iter().any(|object| file_name(kind, object).to_lowercase() == name))
}

/// Returns the names by which configuration files refer to these objects.
pub(super) async fn file_names(client: &Client, kind: Kind, names: &[String]) -> anyhow::Result<Vec<String>> {
    let names: Vec<_> = names.iter().filter(|name| !name.trim().is_empty()).cloned().collect();
    Ok(find_all(client, kind, &names)
        .await?
        .iter()
        .map(|object| file_name(kind, object).to_owned())
        .collect())
}

pub fn file_name(kind: Kind, object: &AnyObject) -> &str {
    if kind == Kind::User { &object.email } else { &object.name }.as_deref().unwrap_or_default()
}

/// Finds a schedule, user or team. A prefix such as `team/` selects the kind. Without a prefix, an exact match
/// takes precedence over a partial match.
///
/// Teams often share a name with a schedule, so a name without a prefix matches a team only if it matches no
/// schedule or user.
pub(super) async fn find_target(client: &Client, name: &str) -> anyhow::Result<(Kind, Typed<AnyObject>)> {
    let prefixed = [Kind::Schedule, Kind::User, Kind::Team]
        .into_iter()
        .find(|kind| strip_kind(*kind, name) != name.trim());
    if let Some(kind) = prefixed.or((name == "me").then_some(Kind::User)) {
        return Ok((kind, find(client, kind, name).await?));
    }
    let mut found = fetch_all(client, Kind::Schedule).await?;
    found.extend(fetch_all(client, Kind::User).await?);
    if matches!(names::find(&found, name), NameMatch::NoMatch) {
        let teams = fetch_all(client, Kind::Team).await?;
        if matches!(names::find(&teams, name), NameMatch::NoMatch) {
            found.extend(teams);
            let lists = "run `pd schedule list`, `pd user list` or `pd team list` to see what is available";
            let message = format!("schedule, user or team `{}` not found", escape(name));
            return Err(CliError::not_found(message, did_you_mean(&found, name) + lists).into());
        }
        return Ok((Kind::Team, match_name(Kind::Team, &teams, name)?.clone()));
    }
    let object = match_name(Kind::Schedule, &found, name)?;
    Ok((if object.email.is_some() { Kind::User } else { Kind::Schedule }, object.clone()))
}

/// Finds the target of `pd page`. A prefix such as `team/` selects the kind. Without a prefix, an exact match takes
/// precedence over a partial match.
pub(super) async fn find_page_target(
    client: &Client,
    name: &str,
) -> anyhow::Result<(Kind, Typed<AnyObject>)> {
    const KINDS: [Kind; 4] = [Kind::User, Kind::Team, Kind::Service, Kind::Policy];
    let name = name.trim().trim_start_matches('@');
    let prefixed = KINDS.into_iter().find(|kind| strip_kind(*kind, name) != name);
    if let Some(kind) = prefixed.or(name.eq_ignore_ascii_case("me").then_some(Kind::User)) {
        return Ok((kind, find(client, kind, name).await?));
    }
    let mut exact = Vec::new();
    let mut partial = Vec::new();
    let mut known_names = Vec::new();
    for kind in KINDS {
        let all = fetch_all(client, kind).await?;
        match names::find(&all, name) {
            NameMatch::Exact(found) => exact.push((kind, found.clone())),
            NameMatch::Partial(found) => partial.push((kind, found.clone())),
            NameMatch::Ambiguous(matches) => {
                partial.extend(matches.into_iter().map(|found| (kind, found.clone())))
            }
            NameMatch::NoMatch => known_names.extend(all.iter().map(|object| object.head.name().to_owned())),
        }
    }
    let mut found = if exact.is_empty() { partial } else { exact };
    // A policy is often named after its service or team, and pages the same people. If another kind of object also
    // matches, ignore the policies so that the name is not reported as ambiguous.
    if found.iter().any(|(kind, _)| *kind != Kind::Policy) {
        found.retain(|(kind, _)| *kind != Kind::Policy);
    }
    match found.as_slice() {
        [only] => Ok(only.clone()),
        [] => {
            let suggestion = names::suggest(name, known_names.iter().map(String::as_str));
            let hint = suggestion.map_or_else(
                || "run `pd oncall` to see who can be paged".to_owned(),
                |closest| format!("did you mean `{}`?", escape(closest)),
            );
            Err(CliError::not_found(format!("no user, team or service matches `{}`", escape(name)), hint)
                .into())
        }
        matches => {
            let choices: Vec<_> = matches
                .iter()
                .map(|(kind, object)| format!("`{}/{}`", kind.names().singular, escape(object.head.name())))
                .collect();
            Err(CliError::usage(
                format!("`{}` is ambiguous, so nobody was paged", escape(name)),
                format!("use one of {}", choices.join(", ")),
            )
            .into())
        }
    }
}

/// Returns the named schedule or, if no name is given, the only schedule that includes this user.
pub(super) async fn schedule_or_own(
    client: &Client,
    name: Option<&str>,
    user: &str,
) -> anyhow::Result<Typed<Schedule>> {
    if let Some(name) = name {
        return find_as(client, Kind::Schedule, name).await;
    }
    let user = find(client, Kind::User, user).await?;
    let user_name = escape(user.head.name());
    let mut own = client.all(&endpoints::LIST_SCHEDULES.call()).await?;
    own.retain(|schedule| schedule.users.iter().any(|member| member.id == user.head.id));
    let names = own.iter().map(|schedule| escape(&schedule.name)).collect::<Vec<_>>().join(", ");
    match own.pop() {
        Some(only) if own.is_empty() => Ok(only),
        Some(_) => {
            Err(CliError::usage(format!("{user_name} is on multiple schedules: {names}"), NAME_SCHEDULE)
                .into())
        }
        None => Err(CliError::not_found(
            format!("{user_name} is not on any schedule"),
            "specify a schedule; run `pd schedule list` to list them",
        )
        .into()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    #[test]
    fn ambiguous_or_misspelled_name_suggests_candidates() {
        let found = [
            json!({"id": "P000001", "name": "database", "email": null}),
            json!({"id": "P000002", "name": "Database backup"}),
        ];
        let check = |name: &str, expected: Result<&str, &str>| {
            let result = match_name(Kind::Service, &found, name);
            let result = result.map(|object| any_object(object).head.id).map_err(|error| error.full_text());
            assert_eq!(result, expected.map(str::to_owned).map_err(str::to_owned), "{name}");
        };
        check("DATABASE", Ok("P000001"));
        check("backup", Ok("P000002"));
        check(
            "data",
            Err("`data` is ambiguous (2 matches)\n  P000001 database\n  P000002 Database backup: use the \
                 full name or the ID; run `pd service list` to see what is available"),
        );
        check(
            "datebase",
            Err("service `datebase` not found: did you mean `database`? run `pd service list` to see what \
                 is available"),
        );
        check("", Err("service `` not found: run `pd service list` to see what is available"));
    }

    #[test]
    fn long_candidate_list_is_truncated() {
        let many: Vec<Value> =
            (0..13).map(|n| json!({"id": format!("P{n:06}"), "name": format!("x{n}")})).collect();
        let error = match_name(Kind::User, &many, "x").unwrap_err().full_text();
        assert!(error.contains("(13 matches)") && error.contains("x9") && !error.contains("x10"), "{error}");
        assert!(error.contains("and 3 more"), "{error}");
    }
}
