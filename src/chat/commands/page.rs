//! `page`.

use pd_api::Error;
use pd_base::error_text::excerpt;
use pd_base::kind::Kind;
use pd_base::text::{some_of, truncate};
use pd_channels::chat::Text;
use pd_domain::access::Access;
use pd_domain::id::UserId;
use pd_domain::query::access::authorization::Principal;
use pd_domain::user::Role;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::page::{PageCreate, SentPage};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::status_update::Recipients;

use super::{Command, MESSAGE, PRIORITY, SERVICE, URGENCY, free_text};
use crate::arguments::{Arguments, Word, join};
use crate::caller::Caller;

const TARGETS: [Kind; 4] = [Kind::User, Kind::Team, Kind::Service, Kind::Policy];
/// The most words that an unquoted name can have.
const NAME_WORDS_MAX: usize = 4;
const RECIPIENTS_MAX: usize = 5;
const GUEST_NAME_CHARS_MAX: usize = 60;

pub(super) const COMMAND: Command = Command {
    names: &["page"],
    summary: "Page a person, team or service",
    examples: &[
        "payments refunds are failing",
        "@tom the replica is behind",
        "service/shop checkout is down --priority P1",
    ],
    flags: &[MESSAGE, PRIORITY, URGENCY, SERVICE],
    route: || endpoints::SEND_PAGE.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    let guests_may_page = caller.service.app.guests.may_page;
    caller.require_user_or_guest(guests_may_page)?;
    let page = read_page(caller, &arguments).await?;
    let target = page.target.clone();
    let is_responder = caller
        .user()
        .is_ok_and(|user| Principal::of_user(user).highest_access(&caller.state()) >= Access::Respond);
    // An observer may do at least what someone without an account may.
    let One(sent) = if guests_may_page && !is_responder {
        send_as_guest(caller, page).await?
    } else {
        caller.call(endpoints::SEND_PAGE.send(One(page))).await?
    };
    let incident = &sent.incident;
    let mut reply = Text::plain("Opened ");
    reply.0.extend(caller.service.headline(incident.incident_number, &incident.title).0);
    reply = reply.and(format!(" on {}.", incident.service.name()));
    let nobody = "Nobody has been paged yet; check the incident.";
    reply.add_line(Text::plain(describe_recipients(&sent.recipients, "Paging", nobody)));
    let state = caller.state();
    let is_assigned = incident.assignments.iter().any(|assignment| assignment.assignee.id == target.id);
    if let Some(user) =
        target.id.parse::<UserId>().ok().and_then(|id| state.users.get(&id)).filter(|_| !is_assigned)
    {
        reply.add_line(Text::plain(format!("{} cannot be reached, so the page has escalated.", user.name)));
    }
    Ok(reply)
}

async fn read_page(caller: &Caller<'_>, arguments: &Arguments<'_>) -> Result<PageCreate, Error> {
    let (target, words) = leading_target(caller, &arguments.words).await?;
    let target_words = &arguments.words[..arguments.words.len() - words.len()];
    reject_second_target(caller, words, join(target_words).ends_with(',')).await?;
    let text = free_text(words, arguments, "page tom checkout is down")?;
    let (message, details) = text.trim().split_once('\n').unwrap_or((text.trim(), ""));
    let service = match arguments.one(SERVICE)? {
        Some(name) => {
            Some(ReferenceInput::new(Kind::Service, caller.find(Kind::Service, &name).await?.as_str()))
        }
        None => None,
    };
    let priority = arguments.one(PRIORITY)?.map(|name| caller.find_priority(&name)).transpose()?;
    Ok(PageCreate {
        target,
        message: message.to_owned(),
        details: Some(details.to_owned()),
        urgency: arguments.one(URGENCY)?.map(|name| urgency(&name)).transpose()?,
        priority: priority.map(|id| ReferenceInput::new(Kind::Priority, id.as_str())),
        service,
    })
}

/// Splits off whom to page. The longest name wins, so that `Ann Lee` needs no quotes and does not page another Ann.
async fn leading_target<'w, 'a>(
    caller: &Caller<'_>,
    words: &'w [Word<'a>],
) -> Result<(ReferenceInput, &'w [Word<'a>]), Error> {
    let mut failure =
        Error::invalid(format!("name whom to page, as in `{} page tom checkout is down`", caller.slash()));
    for length in (1..=words.len().min(NAME_WORDS_MAX)).rev() {
        let name = join(&words[..length]);
        match caller.find_among(&TARGETS, name.trim_end_matches([':', ','])).await {
            Ok((kind, id)) => return Ok((ReferenceInput::new(kind, id.as_str()), &words[length..])),
            Err(error) if error.status() == http::StatusCode::NOT_FOUND => failure = error,
            Err(error) => return Err(error),
        }
    }
    Err(failure)
}

/// Whoever types `page @bob @cleo help` believes that both are paged.
async fn reject_second_target(
    caller: &Caller<'_>,
    words: &[Word<'_>],
    after_comma: bool,
) -> Result<(), Error> {
    let is_conjunction =
        |word: &Word<'_>| ["and", "or", "cc", "&", "+", ","].contains(&&*word.value.to_lowercase());
    let Some(position) = words.iter().position(|word| !is_conjunction(word)) else { return Ok(()) };
    let name = words[position].value.trim_end_matches([':', ',']);
    // `page bob checkout is down` names a service without meaning to page it.
    let kinds = if after_comma || position > 0 { &TARGETS[..] } else { &[Kind::User] };
    let is_target = match caller.find_among(kinds, name).await {
        Ok(_) => name != "me",
        // The name is ambiguous.
        Err(error) => error.status() == http::StatusCode::BAD_REQUEST,
    };
    if is_target || (name.starts_with('@') && !name.contains(' ')) {
        return Err(Error::invalid(format!(
            "a page has one target, so page `{}` separately; if it is part of the text, put the text in \
             quotes",
            excerpt(name)
        )));
    }
    Ok(())
}

async fn send_as_guest(caller: &Caller<'_>, page: PageCreate) -> Result<One<SentPage>, Error> {
    let service = caller.service;
    let usage = service.guest_pages.take(caller.request.member.clone(), service.deps.clock.monotonic());
    if usage.is_some_and(|usage| usage.exceeded) {
        return Err(Error::invalid(
            "you have sent several pages in the last minute; wait before you send another",
        ));
    }
    // The timeline has no user to name, so the title says who is asking.
    let name = truncate(caller.guest_name(), GUEST_NAME_CHARS_MAX, "…");
    let platform = service.app.label;
    let details = page.details.unwrap_or_default();
    let page = PageCreate {
        message: format!("{} (from {name} in {platform})", page.message),
        details: Some(format!("Sent by {platform} member {}.\n{details}", caller.request.member)),
        ..page
    };
    caller.call_as_guest(Role::LimitedUser, endpoints::SEND_PAGE.send(One(page))).await
}

pub(super) fn urgency(name: &str) -> Result<Urgency, Error> {
    match &*name.to_lowercase() {
        "high" => Ok(Urgency::High),
        "low" => Ok(Urgency::Low),
        _ => Err(Error::invalid(format!("`{}` is not an urgency; use high or low", excerpt(name)))),
    }
}

/// Names the recipients, without their addresses.
pub(super) fn describe_recipients(recipients: &Recipients, verb: &str, if_empty: &str) -> String {
    let channels = recipients.team_channels.iter().map(|name| format!("channel {name}"));
    let users = recipients.users.iter().map(|recipient| recipient.user.name().to_owned());
    let mut text = if recipients.is_empty() {
        if_empty.to_owned()
    } else {
        format!("{verb} {}.", some_of(channels.chain(users), RECIPIENTS_MAX))
    };
    if !recipients.unreachable_users.is_empty() {
        let names = recipients.unreachable_users.iter().map(|user| user.name());
        text += &format!(" No contact method can reach {}.", some_of(names, RECIPIENTS_MAX));
    }
    text
}
