//! Tries an imported account by the real rules, in an installation in memory. Where its layers disagree with the shifts
//! that were read, these become overrides.

use std::ops::Range;
use std::time::Duration;

use pd_as_code::sandbox::Sandbox;
use pd_base::time::Timestamp;
use pd_domain::id::ObjectId;
use pd_domain::on_call::schedule::{Override, join_by_user};
use pd_domain::span::Span;
use pd_wire::configuration::seconds::DAY;
use pd_wire::configuration::{Configuration, Schedule, Target};

use crate::builder::TARGETS_MAX;
use crate::layers::add_shifts;
use crate::shift_comparison::{COMPARISON_PERIOD, Difference, Rendered, differences};
use crate::{ImportedOverride, Shift, SourceSchedule, TranslatedAccount};

/// A difference this close to the end of what was read is taken to go on. It is longer than a month, for monthly turns.
const RECURS_WITHIN: Duration = Duration::from_secs(35 * DAY);

pub struct Rehearsal {
    /// With the overrides, and without maintenance windows: past alerts did not come during these.
    pub(crate) sandbox: Sandbox,
    now: Timestamp,
}

impl Rehearsal {
    /// Mends the account's schedules, and lists that. `None`: its configuration is invalid, which is listed, too.
    pub fn settle(account: &mut TranslatedAccount, now: Timestamp) -> Option<Self> {
        let settled = Self::new(account, now)
            .and_then(|first| if first.fix_schedules(account) { Self::new(account, now) } else { Ok(first) });
        settled.map_err(|error| account.skipped.push(format!("could not simulate the import: {error}"))).ok()
    }

    fn new(account: &TranslatedAccount, now: Timestamp) -> Result<Self, String> {
        let configuration = Configuration { maintenance_windows: None, ..account.configuration.clone() };
        let mut sandbox = Sandbox::new(configuration, now)?;
        for it in &account.overrides {
            let schedule = sandbox.state.schedules.with_name(&it.schedule).next().map(|schedule| schedule.id);
            let parts = schedule.zip(sandbox.user(&it.user)).zip(Shift::parse(&it.start, &it.end, &it.user));
            let Some(((schedule, user), Shift { start, end, .. })) = parts else { continue };
            let entry = Override { id: ObjectId::FIRST.into(), user, start, end, created_at: now };
            sandbox.state.schedules.change(&schedule, |schedule| schedule.overrides.push(entry));
        }
        Ok(Self { sandbox, now })
    }

    /// The differences of each of the account's schedules.
    pub fn shifts(&self, account: &TranslatedAccount) -> Vec<Vec<Difference>> {
        let range = self.now..self.now.plus(COMPARISON_PERIOD);
        account.schedules.iter().map(|source| self.differences(source, &range)).collect()
    }

    fn differences(&self, source: &SourceSchedule, range: &Range<Timestamp>) -> Vec<Difference> {
        let shifts = source.names.iter().flat_map(|name| self.render(name, range)).collect();
        differences(source, &Rendered { shifts, other_overrides: Vec::new() }, range, |user| {
            self.is_user(user)
        })
    }

    fn is_user(&self, email: &str) -> bool {
        self.sandbox.user(email).is_some()
    }

    fn render(&self, name: &str, range: &Range<Timestamp>) -> Vec<Shift> {
        let Some(schedule) = self.sandbox.state.schedules.with_name(name).next() else { return Vec::new() };
        let shifts =
            self.sandbox.state.resolve_schedule(schedule).shifts(Span { start: range.start, end: range.end });
        let shift = |(Span { start, end }, user)| Shift { start, end, user: self.sandbox.email(user) };
        join_by_user(&shifts).into_iter().map(shift).collect()
    }

    /// Returns whether it changed anything.
    fn fix_schedules(&self, account: &mut TranslatedAccount) -> bool {
        let (range, mut sources) = (self.now..account.shifts_until, std::mem::take(&mut account.schedules));
        let (mut patched, mut replaced) = (Vec::new(), Vec::new());
        // Without any shifts the source may just have failed to give them.
        for source in sources.iter_mut().filter(|source| !source.shifts.is_empty()) {
            let mut found = self.differences(source, &range);
            // No override helps where all that is missing is somebody who is no user. Nor is a schedule given up for
            // paging too much, if the reason is listed.
            found.retain(|it| {
                it.in_source.difference(&it.in_pd).any(|user| self.is_user(user))
                    || (source.caveats.is_empty() && it.in_source.is_subset(&it.in_pd))
            });
            let name = format!("`{}`", source.names[0]);
            let recurs = found.last().is_some_and(|last| last.time.end.plus(RECURS_WITHIN) > range.end);
            let patches: Option<Vec<_>> = found.iter().map(|it| self.patch(source, it)).collect();
            match patches.filter(|_| !recurs).map(|all| all.concat()) {
                Some(patches) if patches.is_empty() => {}
                Some(patches) => {
                    account.overrides.extend(patches);
                    patched.push(name);
                }
                None => {
                    self.replace_with_overrides(account, source);
                    replaced.push(name);
                }
            }
        }
        account.schedules = sources;
        let end = account.shifts_until.to_iso();
        let lines = [
            (&patched, "shifts that occasionally differ from the layers (imported as overrides)".to_owned()),
            (
                &replaced,
                format!(
                    "layers that do not match the source's shifts (the shifts are imported as overrides that END \
                     around {end}; add layers to these schedules)"
                ),
            ),
        ];
        let lines = lines.into_iter().filter(|(names, _)| !names.is_empty());
        account.skipped.extend(lines.map(|(names, why)| format!("{why}: {}", names.join(", "))));
        !(patched.is_empty() && replaced.is_empty())
    }

    /// Overrides for those who are missing, in parts that have nobody else who is needed. `None`: there are too few parts.
    fn patch(&self, source: &SourceSchedule, difference: &Difference) -> Option<Vec<ImportedOverride>> {
        let mut free = Vec::new();
        for name in &source.names {
            let shifts = self.render(name, &difference.time);
            if !shifts.iter().any(|shift| difference.in_source.contains(&shift.user)) {
                free.push((shifts.is_empty(), name));
            }
        }
        // Those with a wrong user first.
        free.sort();
        let mut free = free.into_iter();
        let Range { start, end } = difference.time;
        let missing = difference.in_source.difference(&difference.in_pd).filter(|user| self.is_user(user));
        let cover =
            |name, user: &String| ImportedOverride::new(name, Shift { start, end, user: user.clone() });
        let mut patches =
            missing.map(|user| Some(cover(free.next()?.1, user))).collect::<Option<Vec<_>>>()?;
        // Whoever is still too many gives way to somebody who is on call anyway.
        for (_, name) in free.filter(|(is_empty, _)| !is_empty) {
            patches.push(cover(name, difference.in_source.iter().find(|user| self.is_user(user))?));
        }
        Some(patches)
    }

    /// Takes the layers away, and makes overrides of all shifts. Later overrides stay.
    fn replace_with_overrides(&self, account: &mut TranslatedAccount, source: &mut SourceSchedule) {
        let shifts = source.shifts.iter().filter(|shift| shift.end > self.now && self.is_user(&shift.user));
        let mut parts = Vec::new();
        add_shifts(&mut parts, shifts.cloned().collect());
        let until = account.shifts_until;
        account.overrides.retain_mut(|it| {
            if !source.names.contains(&it.schedule) {
                return true;
            }
            it.start = Timestamp::parse(&it.start).map_or(until, |start| start.max(until)).to_iso();
            Timestamp::parse(&it.end) > Some(until)
        });
        let schedules = account.configuration.schedules.iter_mut().flatten();
        schedules.filter(|it| source.names.contains(&it.name)).for_each(|it| it.layers.clear());
        while source.names.len() < parts.len() {
            let name = add_part(account, &source.names[0]);
            source.names.push(name);
        }
        for (name, part) in source.names.iter().zip(parts) {
            account
                .overrides
                .extend(part.overrides.into_iter().map(|shift| ImportedOverride::new(name, shift)));
        }
    }
}

/// Adds a schedule like the one with this name, which is paged wherever that one is. Returns its name.
fn add_part(account: &mut TranslatedAccount, first: &str) -> String {
    let schedules = account.configuration.schedules.get_or_insert_default();
    let is_free = |name: &String| schedules.iter().all(|it| it.name.to_lowercase() != name.to_lowercase());
    let name = (2..).map(|number| format!("{first} / {number}")).find(is_free).unwrap_or_default();
    let like = schedules.iter().find(|it| it.name == first).cloned().unwrap_or_default();
    schedules.push(Schedule { name: name.clone(), ..like });
    for policy in account.configuration.escalation_policies.iter_mut().flatten() {
        for level in &mut policy.levels {
            if level.targets.iter().all(|target| target.schedule.as_deref() != Some(first)) {
                continue;
            }
            if level.targets.len() < TARGETS_MAX {
                level.targets.push(Target::schedule(&name));
            } else {
                account.skipped.push(format!(
                    "policy `{}`: cannot add schedule `{name}` because the level has too many targets",
                    policy.name
                ));
            }
        }
    }
    name
}
