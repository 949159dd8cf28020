//! Finds configuration objects for all commands: by id, name, e-mail address or a part of the name.

use std::borrow::Borrow;

use pd_base::config::nearest;
use pd_base::kind::Kind;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Request, Typed};
use pd_wire::rest::reference::AnyObject;
use pd_wire::rest::schedule::Schedule;
use pd_wire::tolerant;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::CliError;
use super::output::escape;
use super::session::Session;

/// The command that lists the objects of a kind.
fn list_command(kind: Kind) -> String {
    let names = kind.names();
    match names.command {
        Some(command) => format!("pd {command} list"),
        None => format!("pd api GET /{}", names.plural),
    }
}

/// The hint for a path that the API does not find: the command that lists such objects.
pub(super) fn list_hint(path: &str) -> String {
    const OTHERS: [(&str, &str); 6] = [
        ("incidents", "`pd list --all` shows which incidents there are"),
        ("overrides", "`pd override list SCHEDULE` shows which overrides there are"),
        ("notes", "`pd api GET /incidents/INCIDENT/notes` shows which notes there are"),
        ("links", "`pd show INCIDENT -o json` shows what it is linked to"),
        ("drills", "`pd drill list` shows which drills there were"),
        ("undo", "what you did can be undone for 10 minutes, unless somebody else acted on it since"),
    ];
    let known = |part: &str| {
        let other = OTHERS.iter().find(|(collection, _)| *collection == part);
        let kind = || Kind::of_plural(part).map(|kind| format!("`{}` shows them all", list_command(kind)));
        other.map(|(_, hint)| (*hint).to_owned()).or_else(kind)
    };
    // The last collection in the path is the one that was not found.
    path.rsplit('/').find_map(known).unwrap_or_else(|| "the server knows no such path".to_owned())
}

/// The token's own user.
async fn current_user(client: &Client) -> anyhow::Result<Typed<AnyObject>> {
    match client.one_at(&Request::get("/users/me"), "user").await {
        Err(pd_client::Error::Refused { .. }) => {
            let message = "the token belongs to the account, not to a user";
            Err(CliError::usage(message, "use the token of a user: `pd key create LABEL --user USER`").into())
        }
        answer => Ok(answer?),
    }
}

pub(super) async fn current_user_id(client: &Client) -> anyhow::Result<String> {
    Ok(current_user(client).await?.into_inner().head.id)
}

/// Finds one object. The user `me` is the token's own.
///
/// # Errors
/// None or several match.
pub(super) async fn find(client: &Client, kind: Kind, name: &str) -> anyhow::Result<Typed<AnyObject>> {
    find_cached(client, kind, name, &mut None).await
}

/// As [`find`], with the fields of its kind.
pub(crate) async fn find_as<T: DeserializeOwned>(
    client: &Client,
    kind: Kind,
    name: &str,
) -> anyhow::Result<Typed<T>> {
    read_as(find(client, kind, name).await?)
}

/// A found object with the fields of its kind.
pub(crate) fn read_as<T: DeserializeOwned>(found: Typed<AnyObject>) -> anyhow::Result<Typed<T>> {
    Ok(Typed::read(found.into_json())?)
}

/// The id and the names of an object of any kind.
pub(crate) fn any_object(object: &impl Borrow<Value>) -> AnyObject {
    tolerant::read(object.borrow()).unwrap_or_default()
}

/// As [`find`]; `fetched` keeps the list for the next name.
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
    if is_id(name) {
        let names = kind.names();
        match client.one_at(&Request::get(format!("/{}/{name}", names.plural)), names.singular).await {
            // A name may look like an id: `PRIMARY` does.
            Err(pd_client::Error::NotFound { .. }) => {}
            answer => return Ok(answer?),
        }
    }
    let found = match fetched {
        Some(found) => found,
        None => fetched.insert(fetch_all(client, kind).await?),
    };
    Ok(match_name(kind, found, name)?.clone())
}

pub(super) async fn id(client: &Client, kind: Kind, name: &str) -> anyhow::Result<String> {
    Ok(find(client, kind, name).await?.into_inner().head.id)
}

pub(super) async fn find_all(
    client: &Client,
    kind: Kind,
    names: &[String],
) -> anyhow::Result<Vec<Typed<AnyObject>>> {
    let (mut found, mut fetched) = (Vec::with_capacity(names.len()), None);
    for name in names {
        found.push(find_cached(client, kind, name, &mut fetched).await?);
    }
    Ok(found)
}

/// Ids of the named objects, each once.
pub(super) async fn ids(client: &Client, kind: Kind, names: &[String]) -> anyhow::Result<Vec<String>> {
    let mut ids = Vec::with_capacity(names.len());
    for found in find_all(client, kind, names).await? {
        let id = found.into_inner().head.id;
        // `me` and a name may be the same user.
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    Ok(ids)
}

/// Finds an object to delete or end. A part of a name needs confirmation: a repeated command must not remove the next
/// object that matches.
///
/// # Errors
/// As [`find`]; a part of a name where no prompt is possible.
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

/// As [`find_for_removal`], among `found`.
pub(super) fn pick_for_removal<'v, I: Borrow<Value>>(
    session: &mut Session,
    kind: Kind,
    found: &'v [I],
    name: &str,
) -> anyhow::Result<&'v I> {
    let name = strip_kind(kind, name);
    let it = match_name(kind, found, name)?;
    if matches!(names::find(found, name), NameMatch::Partial(_)) {
        let whole = escape(any_object(it).display_name().unwrap_or_default());
        let sure = session.out.can_prompt()
            && session.out.confirm(&format!("Do you mean the {} {whole}?", kind.names().label))?;
        if !sure {
            let message = format!("`{}` is only a part of the name `{whole}`", escape(name));
            return Err(CliError::usage(message, "give the complete name; nothing was changed").into());
        }
    }
    Ok(it)
}

async fn fetch_all(client: &Client, kind: Kind) -> Result<Vec<Typed<AnyObject>>, pd_client::Error> {
    let mut request = Request::get(format!("/{}", kind.names().plural));
    if kind == Kind::Window {
        // Past windows can be neither ended nor deleted.
        request = request.with("filter", "open");
    }
    client.all_at(&request, kind.names().plural).await
}

/// Removes the prefix that `-o name` prints: `user/P1A2B3C`.
fn strip_kind(kind: Kind, name: &str) -> &str {
    let name = name.trim();
    name.strip_prefix(kind.names().singular).and_then(|rest| rest.strip_prefix('/')).unwrap_or(name)
}

fn is_id(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit();
    name.len() == 7 && name.starts_with('P') && name.chars().all(plain)
}

pub(super) fn match_name<'v, I: Borrow<Value>>(
    kind: Kind,
    found: &'v [I],
    name: &str,
) -> Result<&'v I, CliError> {
    let list = list_command(kind);
    match names::find(found, name) {
        NameMatch::Exact(it) | NameMatch::Partial(it) => Ok(it),
        NameMatch::Ambiguous(several) => {
            let candidate = |object: AnyObject| {
                let email = object.email.as_ref().map(|email| format!(", {email}")).unwrap_or_default();
                escape(&format!("{} {}{email}", object.head.id, object.display_name().unwrap_or_default()))
            };
            let candidates = several.into_iter().map(any_object).map(candidate).collect();
            let error = pd_client::Error::Ambiguous { name: escape(name), candidates };
            let hint = format!("give more of the name, or the id; `{list}` shows them all");
            Err(CliError::usage(error.to_string(), hint))
        }
        NameMatch::NoMatch => {
            let objects: Vec<_> = found.iter().map(any_object).collect();
            let known = objects.iter().filter_map(AnyObject::display_name);
            let meant = nearest(name, known).map(|meant| format!("did you mean `{}`? ", escape(meant)));
            let hint = format!("{}`{list}` shows them all", meant.unwrap_or_default());
            let label = kind.names().label;
            Err(CliError::not_found(format!("no {label} is called `{}`", escape(name)), hint))
        }
    }
}

/// Refuses to create what exists: applying it would replace it.
pub(super) async fn check_new(client: &Client, kind: Kind, name: &str) -> anyhow::Result<()> {
    if exists(client, kind, name).await? {
        let message = format!("the {} `{}` exists already", kind.names().label, escape(name));
        return Err(CliError::usage(
            message,
            format!(
                "choose another name, or change it with `pd {} set`",
                kind.names().command.unwrap_or_default()
            ),
        )
        .into());
    }
    Ok(())
}

pub(super) async fn exists(client: &Client, kind: Kind, name: &str) -> anyhow::Result<bool> {
    let name = name.trim().to_lowercase();
    Ok(fetch_all(client, kind).await?.iter().any(|it| file_name(kind, it).to_lowercase() == name))
}

/// What files call these objects.
pub(super) async fn file_names(client: &Client, kind: Kind, names: &[String]) -> anyhow::Result<Vec<String>> {
    let names: Vec<_> = names.iter().filter(|name| !name.trim().is_empty()).cloned().collect();
    Ok(find_all(client, kind, &names).await?.iter().map(|it| file_name(kind, it).to_owned()).collect())
}

fn file_name(kind: Kind, object: &AnyObject) -> &str {
    if kind == Kind::User { &object.email } else { &object.name }.as_deref().unwrap_or_default()
}

/// Finds a schedule or a user. `schedule/NAME` and `user/NAME` say which; else a complete name wins over a part of one.
pub(super) async fn find_target(client: &Client, name: &str) -> anyhow::Result<(Kind, Typed<AnyObject>)> {
    let mut found = Vec::new();
    for kind in [Kind::Schedule, Kind::User] {
        if strip_kind(kind, name) != name.trim() || (kind == Kind::User && name == "me") {
            return Ok((kind, find(client, kind, name).await?));
        }
        found.extend(fetch_all(client, kind).await?);
    }
    if matches!(names::find(&found, name), NameMatch::NoMatch) {
        return Err(CliError::not_found(
            format!("no schedule or user is called `{}`", escape(name)),
            "`pd schedule list` and `pd user list` show them all",
        )
        .into());
    }
    let it = match_name(Kind::Schedule, &found, name)?;
    Ok((if it.email.is_some() { Kind::User } else { Kind::Schedule }, it.clone()))
}

/// The named schedule, or else the only one that has this user.
pub(super) async fn schedule_or_own(
    client: &Client,
    name: Option<&str>,
    user: &str,
) -> anyhow::Result<Typed<Schedule>> {
    if let Some(name) = name {
        return find_as(client, Kind::Schedule, name).await;
    }
    let user = id(client, Kind::User, user).await?;
    let mut own = client.all::<Schedule>(&Request::get("/schedules")).await?;
    own.retain(|schedule| schedule.users.iter().any(|it| it.id == user));
    let names = own.iter().map(|schedule| escape(&schedule.name)).collect::<Vec<_>>().join(", ");
    match own.pop() {
        Some(only) if own.is_empty() => Ok(only),
        Some(_) => {
            Err(CliError::usage(format!("several schedules have this user: {names}"), "name one").into())
        }
        None => Err(CliError::not_found(
            "no schedule has this user",
            "name one; `pd schedule list` shows them all",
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
    fn who_is_misunderstood_gets_candidates() {
        let found = [
            json!({"id": "P000001", "name": "database", "email": null}),
            json!({"id": "P000002", "name": "Database backup"}),
        ];
        let check = |name: &str, expected: Result<&str, &str>| {
            let came = match_name(Kind::Service, &found, name);
            let came = came.map(|it| any_object(it).head.id).map_err(|error| error.full_text());
            assert_eq!(came, expected.map(str::to_owned).map_err(str::to_owned), "{name}");
        };
        check("DATABASE", Ok("P000001"));
        check("backup", Ok("P000002"));
        check(
            "data",
            Err(
                "`data` may be any of 2\n  P000001 database\n  P000002 Database backup: give more of the name, or the id; \
                 `pd service list` shows them all",
            ),
        );
        check(
            "datebase",
            Err("no service is called `datebase`: did you mean `database`? `pd service list` shows them all"),
        );
        check("", Err("no service is called ``: `pd service list` shows them all"));
    }

    #[test]
    fn only_some_candidates_are_told() {
        let many: Vec<Value> =
            (0..13).map(|n| json!({"id": format!("P{n:06}"), "name": format!("x{n}")})).collect();
        let error = match_name(Kind::User, &many, "x").unwrap_err().full_text();
        assert!(error.contains("any of 13") && error.contains("x9") && !error.contains("x10"), "{error}");
        assert!(error.contains("and 3 more"), "{error}");
    }
}
