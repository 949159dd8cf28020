//! Turns a calendar file into absences of a calendar's users, each in the user's own time zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::schedule::absence::merge_spans;
use pd_domain::schedule::changes::ABSENCES_MAX;
use pd_domain::schedule::{Schedule, Span};
use pd_wire::rest::feed as wire;
use pd_wire::rest::schedule::AbsentLayer;

use super::ical_read::{self, FileAbsences};
use crate::on_call::schedules::COST_MAX;
use crate::rest::context::RequestContext;
use crate::rest::error::Error;

/// How far ahead to look for layers whose users are all absent.
const LOOKED_AHEAD: Duration = Duration::from_secs(366 * 86_400);
/// Maximum number of such times in an answer.
const ABSENT_LAYERS_MAX: usize = 100;

/// Users whose absences are the same.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) users: Vec<UserId>,
    pub(crate) absences: Vec<Span>,
    /// Of the first user.
    pub(crate) zone: Zone,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reading {
    Once,
    /// Users of different zones are separate groups in any case: the file may get whole days later.
    Regularly,
}

/// Reads a file: the absences, and a report. Whole days are in `zone`, or without it in each user's own zone; users
/// whose days begin at other times are separate groups. There is always at least one group.
pub(crate) async fn groups(
    cx: &RequestContext,
    text: &str,
    users: &[UserId],
    zone: Option<Zone>,
    reading: Reading,
) -> Result<(Vec<Group>, wire::Import), Error> {
    let home = |id: &UserId| match (&zone, cx.state.users.get(id)) {
        (Some(zone), _) => zone.clone(),
        (None, Some(user)) => Zone::named_or_utc(&user.time_zone),
        (None, None) => Zone::utc(),
    };
    let first = users.first().map_or_else(|| zone.clone().unwrap_or_else(Zone::utc), home);
    let found = ical_read::read(text, &first, cx.deps().clock.now())
        .map_err(|error| Error::invalid(format!("calendar.ical: {error}")))?;
    let mut groups = vec![Group { users: Vec::new(), absences: found.spans(&first), zone: first.clone() }];
    // By name of the zone, so that each is computed once.
    let mut zones: BTreeMap<String, usize> = BTreeMap::from([(first.name().to_owned(), 0)]);
    for user in users {
        if !cx.state.users.contains_key(user) {
            // The first command is rejected for this unknown user, before anything changes.
            groups[0].users.push(*user);
            continue;
        }
        let theirs = home(user);
        let place = match zones.get(theirs.name()).copied() {
            Some(place) => place,
            None => {
                tokio::task::yield_now().await;
                let absences = found.spans(&theirs);
                let same =
                    groups.iter().position(|group| group.absences == absences && reading == Reading::Once);
                let place = same.unwrap_or(groups.len());
                if same.is_none() {
                    groups.push(Group { users: Vec::new(), absences, zone: theirs.clone() });
                }
                zones.insert(theirs.name().to_owned(), place);
                place
            }
        };
        groups[place].users.push(*user);
    }
    let FileAbsences { past, mut skipped, more_skipped, .. } = found;
    if let Some(left) = groups.iter_mut().filter_map(|group| keep_earliest(&mut group.absences)).min() {
        let words =
            format!("are left out: a calendar holds {ABSENCES_MAX} events, so import it again by then");
        skipped.insert(0, (format!("all from {} on", left.to_iso()), words));
    }
    let skipped = skipped.into_iter().map(|(event, reason)| wire::Skipped { event, reason }).collect();
    Ok((groups, wire::Import { past, skipped, more_skipped, absent_layers: Vec::new(), others: Vec::new() }))
}

/// Keeps as many spans as a calendar holds, earliest first. Returns the start of the first one that is dropped.
pub(super) fn keep_earliest(spans: &mut Vec<Span>) -> Option<Timestamp> {
    if spans.len() > ABSENCES_MAX {
        *spans = merge_spans(std::mem::take(spans));
    }
    let left = spans.get(ABSENCES_MAX)?.start;
    spans.truncate(ABSENCES_MAX);
    Some(left)
}

/// Times when all users of a layer are absent, in the schedules that name these users.
pub(crate) fn absent_layers(
    cx: &RequestContext,
    users: &BTreeSet<UserId>,
) -> Result<Vec<AbsentLayer>, Error> {
    let now = cx.deps().clock.now();
    let range = Span { start: now, end: now.plus(LOOKED_AHEAD) };
    let view = cx.view()?;
    let theirs = users
        .iter()
        .flat_map(|user| cx.state.schedules.referrers(*user).filter(|schedule| schedule.names(*user, now)));
    let theirs: BTreeMap<ScheduleId, &Arc<Schedule>> =
        theirs.map(|schedule| (schedule.id, schedule)).collect();
    let mut cost = 0_u64;
    let mut found = Vec::new();
    for schedule in theirs.into_values() {
        // `pd check` covers the others.
        cost = cost.saturating_add(schedule.cost(range));
        if cost > COST_MAX || found.len() >= ABSENT_LAYERS_MAX {
            break;
        }
        let all = view.absent_layers(schedule, range, &Zone::named_or_utc(&schedule.time_zone));
        let schedule = Some(view.reference(schedule.id));
        found.extend(all.into_iter().map(|it| AbsentLayer { schedule: schedule.clone(), ..it }));
    }
    found.truncate(ABSENT_LAYERS_MAX);
    Ok(found)
}
