//! Creates imported overrides through the API, because configuration files cannot contain overrides.

use std::collections::BTreeMap;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Client;
use pd_commands::output::Bar;
use pd_import::ImportedOverride;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::{Override, OverrideCreate, OverrideOutcome, OverridesCreate};
use pd_wire::{endpoints, param};

/// Schedule IDs by lowercase name, and user IDs by lowercase email address.
pub(super) struct Ids {
    pub(super) schedules: BTreeMap<String, String>,
    pub(super) users: BTreeMap<String, String>,
}

impl Ids {
    pub(super) async fn read(client: &Client) -> anyhow::Result<Self> {
        let schedules = client.all(&endpoints::LIST_SCHEDULES.call()).await?;
        let users = client.all(&endpoints::LIST_USERS.call()).await?;
        Ok(Self {
            schedules: schedules
                .iter()
                .map(|schedule| (schedule.name.to_lowercase(), schedule.head.id.clone()))
                .collect(),
            users: users.iter().map(|user| (user.email.to_lowercase(), user.head.id.clone())).collect(),
        })
    }
}

/// Creates the overrides that are missing. Returns how many were created and how many already existed.
pub(super) async fn import_overrides(
    client: &Client,
    overrides: &[ImportedOverride],
    skipped: &mut Vec<String>,
    bar: &Bar,
) -> anyhow::Result<(usize, usize)> {
    if overrides.is_empty() {
        return Ok((0, 0));
    }
    let Ids { schedules, users } = Ids::read(client).await?;
    let mut created = 0;
    let mut existing = 0;
    for (done, imported) in (0..).zip(overrides) {
        bar.show("overrides", done, overrides.len() as u64);
        let ids =
            (schedules.get(&imported.schedule.to_lowercase()), users.get(&imported.user.to_lowercase()));
        let (Some(schedule), Some(user)) = ids else {
            skipped.push(format!("override for {} on schedule `{}`", imported.user, imported.schedule));
            continue;
        };
        let range = endpoints::LIST_OVERRIDES
            .call_at(schedule)
            .with(param::SINCE, &imported.start)
            .with(param::UNTIL, &imported.end);
        let known = client.many::<Override>(&range.with(param::OVERFLOW, "true")).await?;
        let end = Timestamp::parse(&imported.end);
        if known.iter().any(|known| known.user.id == *user && Timestamp::parse(&known.end) == end) {
            existing += 1;
            continue;
        }
        let user = ReferenceInput::new(Kind::User, user);
        let new = OverrideCreate { start: imported.start.clone(), end: imported.end.clone(), user };
        let request = endpoints::CREATE_OVERRIDES
            .send_to(schedule, OverridesCreate { one: None, many: Some(vec![new]) });
        let response = client.execute(request.with(param::IMPORTED, true)).await?;
        match response.read::<Vec<OverrideOutcome>>()?.iter().find(|outcome| outcome.status >= 400) {
            Some(rejected) => {
                let reason = rejected.errors.as_deref().unwrap_or_default().join(", ");
                skipped.push(format!("override on schedule `{}`: {reason}", imported.schedule));
            }
            None => created += 1,
        }
    }
    Ok((created, existing))
}
