//! Asks the server who is on call after an import, and prints where the source says otherwise.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_client::{Client, Request};
use pd_import::proof::{PROVED_FOR, Rendered, differences};
use pd_import::{ImportedOverride, Shift, TranslatedAccount};
use pd_wire::rest::schedule::{Schedule, Subschedule};

use super::overrides::Ids;
use crate::incidents::view::count_of;
use crate::output::{Tone, escape};
use crate::session::Session;

/// Returns whether all schedules are equal. `read_at` is when the source was read.
pub(super) async fn prove(
    session: &mut Session,
    client: &Client,
    account: &TranslatedAccount,
    read_at: Timestamp,
) -> anyhow::Result<bool> {
    if account.schedules.is_empty() {
        return Ok(true);
    }
    let Ids { schedules, users } = Ids::read(client).await?;
    let emails: BTreeMap<_, _> = users.iter().map(|(email, id)| (id.as_str(), email.as_str())).collect();
    let shifts = |part: Option<Subschedule>| {
        let entries = part.into_iter().flat_map(|part| part.rendered_schedule_entries);
        entries
            .filter_map(|entry| Shift::parse(&entry.start, &entry.end?, emails.get(entry.user.id.as_str())?))
    };
    // Overrides that had begun have started anew just now, by the server's clock.
    let range =
        session.now().plus(std::time::Duration::from_secs(60)).whole_second()..read_at.plus(PROVED_FOR);
    let (bar, mut lines, mut equal) = (session.out.progress(), Vec::new(), 0);
    for (done, source) in (0..).zip(&account.schedules) {
        bar.show("comparing shifts", done, account.schedules.len() as u64);
        let mut here = Rendered::default();
        for (name, id) in
            source.names.iter().filter_map(|name| Some((name, schedules.get(&name.to_lowercase())?)))
        {
            let request = Request::get(format!("/schedules/{id}"))
                .with("since", range.start.to_iso())
                .with("until", range.end.to_iso());
            let schedule = client.one::<Schedule>(&request).await?.into_inner();
            let imported: Vec<_> = account.overrides.iter().filter(|it| it.schedule == *name).collect();
            here.shifts.extend(shifts(schedule.final_schedule));
            here.other_overrides.extend(
                shifts(schedule.overrides_subschedule)
                    .filter(|shift| !imported.iter().any(|it| brought(it, shift))),
            );
        }
        let found = differences(source, &here, &range, |user| users.contains_key(user));
        equal += usize::from(found.is_empty());
        lines.extend(found.iter().map(|it| {
            let (name, start, end) = (&source.names[0], it.time.start.to_iso(), it.time.end.to_iso());
            let cause = it.cause.as_deref().unwrap_or("NO CAUSE IS KNOWN: compare its layers and overrides");
            format!(
                "  `{name}` from {start} to {end}: {} there, {} here; {cause}",
                who(&it.there),
                who(&it.here)
            )
        }));
    }
    drop(bar);
    let tone = if lines.is_empty() { Tone::Good } else { Tone::Warning };
    session.out.note(&tone.paint(&format!(
        "the next 90 days are the same in {equal} of {}",
        count_of(account.schedules.len(), "schedule")
    )));
    lines.iter().for_each(|line| session.out.note(&escape(line)));
    Ok(lines.is_empty())
}

fn brought(it: &ImportedOverride, shift: &Shift) -> bool {
    it.user.eq_ignore_ascii_case(&shift.user)
        && (Timestamp::parse(&it.start)..Timestamp::parse(&it.end)).contains(&Some(shift.start))
}

fn who(users: &BTreeSet<String>) -> String {
    if users.is_empty() { "nobody".to_owned() } else { Vec::from_iter(users.iter().cloned()).join(" and ") }
}
