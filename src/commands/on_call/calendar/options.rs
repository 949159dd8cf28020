//! The options that `pd calendar import`, `set` and `preview` share.

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::rest::feed::{CalendarFilter, CalendarUpdate};
use pd_wire::rest::reference::ReferenceInput;

use crate::lookup;

#[derive(Debug, clap::Args)]
pub(super) struct FeedOptions {
    /// Apply the calendar to every user, including users added later
    #[arg(long, conflicts_with = "user")]
    pub(super) all_users: bool,
    /// Count events that look like time off (auto), or all that are not canceled or free
    #[arg(long, value_name = "MODE", value_parser = ["auto", "all"])]
    events: Option<String>,
    /// Apply each event to the user it names, to all of the calendar's users, or decide based on the feed (auto)
    #[arg(long, value_name = "MODE", value_parser = ["auto", "named", "all"])]
    people: Option<String>,
    /// Also count events that mention this text (repeatable; '' clears the list)
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    include: Option<Vec<String>>,
    /// Ignore events that mention this text (repeatable; '' clears the list)
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    exclude: Option<Vec<String>>,
    /// Count only events that mention this text (repeatable; '' clears the list)
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    only: Option<Vec<String>>,
    /// Match a name or email address in the feed to a user (repeatable; `NAME=` removes the alias)
    #[arg(long, value_name = "NAME=USER", value_parser = parse_alias)]
    alias: Vec<(String, String)>,
    /// User-Agent header for fetching the URL ('' restores the default)
    #[arg(long, value_name = "TEXT")]
    user_agent: Option<String>,
}

fn parse_alias(text: &str) -> Result<(String, String), String> {
    let (name, user) = text.rsplit_once('=').ok_or("expected NAME=USER, such as 'Annie Lee=ann'")?;
    Ok((name.trim().to_owned(), user.trim().to_owned()))
}

impl FeedOptions {
    /// Builds an update request from these options and `users`. Settings whose option was not given are left
    /// unchanged.
    pub(super) async fn request(self, client: &Client, users: &[String]) -> anyhow::Result<CalendarUpdate> {
        let mut filter = CalendarFilter {
            events: self.events,
            people: self.people,
            include: self.include,
            exclude: self.exclude,
            only: self.only,
            ..CalendarFilter::default()
        };
        for (name, user) in self.alias {
            let id = if user.is_empty() { None } else { Some(lookup::id(client, Kind::User, &user).await?) };
            filter.aliases.insert(name, id);
        }
        let ids = lookup::ids(client, Kind::User, users).await?;
        Ok(CalendarUpdate {
            users: (!ids.is_empty())
                .then(|| ids.into_iter().map(|id| ReferenceInput::new(Kind::User, id)).collect()),
            all_users: self.all_users.then_some(true),
            filter: (filter != CalendarFilter::default()).then_some(filter),
            user_agent: self.user_agent,
            ..CalendarUpdate::default()
        })
    }
}
