//! Simulates an imported account in an in-memory installation, using the real rules. Wherever the translated layers
//! disagree with the shifts fetched from the source, the source's shifts are added as overrides.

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

/// If a difference occurs this close to the end of the fetched period, it is assumed to recur after that period.
/// The value is longer than a month so that it covers monthly rotations.
const RECURS_WITHIN: Duration = Duration::from_secs(35 * DAY);

pub struct Rehearsal {
    /// The simulated installation, including the imported overrides. Maintenance windows are left out, because they
    /// would wrongly hold replayed alerts that originally arrived outside those windows.
    pub(crate) sandbox: Sandbox,
    now: Timestamp,
}

impl Rehearsal {
    /// Simulates the account, fixes any schedules that differ from the source, and reports the fixes in
    /// `account.skipped`. If the configuration is invalid, adds the error to `account.skipped` and returns `None`.
    pub fn settle(account: &mut TranslatedAccount, now: Timestamp) -> Option<Self> {
        let settled = Self::new(account, now)
            .and_then(|first| if first.fix_schedules(account) { Self::new(account, now) } else { Ok(first) });
        settled.map_err(|error| account.skipped.push(format!("could not simulate the import: {error}"))).ok()
    }

    fn new(account: &TranslatedAccount, now: Timestamp) -> Result<Self, String> {
        let configuration = Configuration { maintenance_windows: None, ..account.configuration.clone() };
        let mut sandbox = Sandbox::new(configuration, now)?;
        for imported in &account.overrides {
            let schedule =
                sandbox.state.schedules.with_name(&imported.schedule).next().map(|schedule| schedule.id);
            let parts = schedule.zip(sandbox.user(&imported.user)).zip(Shift::parse(
                &imported.start,
                &imported.end,
                &imported.user,
            ));
            let Some(((schedule, user), Shift { start, end, .. })) = parts else { continue };
            let entry = Override { id: ObjectId::FIRST.into(), user, start, end, created_at: now };
            sandbox.state.schedules.change(&schedule, |schedule| schedule.overrides.push(entry));
        }
        Ok(Self { sandbox, now })
    }

    /// Returns the differences from the source for each of the account's schedules.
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

    /// Adds overrides wherever the schedules differ from the source. Returns whether anything changed.
    fn fix_schedules(&self, account: &mut TranslatedAccount) -> bool {
        let range = self.now..account.shifts_until;
        let mut sources = std::mem::take(&mut account.schedules);
        let mut patched = Vec::new();
        let mut replaced = Vec::new();
        // Skip schedules with no shifts, because the source may simply have failed to return them.
        for source in sources.iter_mut().filter(|source| !source.shifts.is_empty()) {
            let mut found = self.differences(source, &range);
            // Ignore two kinds of differences. The first is a missing person who is not a `pd` user, because an
            // override cannot put that person on call. The second is `pd` paging extra people for a reason that has
            // already been reported, which is not worth replacing the schedule's layers for.
            found.retain(|difference| {
                difference.in_source.difference(&difference.in_pd).any(|user| self.is_user(user))
                    || (source.caveats.is_empty() && difference.in_source.is_subset(&difference.in_pd))
            });
            let name = format!("`{}`", source.names[0]);
            let recurs = found.last().is_some_and(|last| last.time.end.plus(RECURS_WITHIN) > range.end);
            let patches: Option<Vec<_>> =
                found.iter().map(|difference| self.patch(source, difference)).collect();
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

    /// Returns overrides that put the missing users on call. Each override is added to a part that has either no
    /// one or the wrong user on call. Returns `None` if there are not enough such parts.
    fn patch(&self, source: &SourceSchedule, difference: &Difference) -> Option<Vec<ImportedOverride>> {
        let mut free = Vec::new();
        for name in &source.names {
            let shifts = self.render(name, &difference.time);
            if !shifts.iter().any(|shift| difference.in_source.contains(&shift.user)) {
                free.push((shifts.is_empty(), name));
            }
        }
        // Prefer parts that have the wrong user on call over parts that have no one on call.
        free.sort();
        let mut free = free.into_iter();
        let Range { start, end } = difference.time;
        let missing = difference.in_source.difference(&difference.in_pd).filter(|user| self.is_user(user));
        let cover =
            |name, user: &String| ImportedOverride::new(name, Shift { start, end, user: user.clone() });
        let mut patches =
            missing.map(|user| Some(cover(free.next()?.1, user))).collect::<Option<Vec<_>>>()?;
        // If a part still has the wrong user on call, replace that user with one who is on call in the source.
        for (_, name) in free.filter(|(is_empty, _)| !is_empty) {
            patches.push(cover(name, difference.in_source.iter().find(|user| self.is_user(user))?));
        }
        Some(patches)
    }

    /// Removes the schedule's layers and turns all of its shifts into overrides. Existing overrides after the
    /// fetched period are kept.
    fn replace_with_overrides(&self, account: &mut TranslatedAccount, source: &mut SourceSchedule) {
        let shifts = source.shifts.iter().filter(|shift| shift.end > self.now && self.is_user(&shift.user));
        let mut parts = Vec::new();
        add_shifts(&mut parts, shifts.cloned().collect());
        let until = account.shifts_until;
        account.overrides.retain_mut(|imported| {
            if !source.names.contains(&imported.schedule) {
                return true;
            }
            imported.start =
                Timestamp::parse(&imported.start).map_or(until, |start| start.max(until)).to_iso();
            Timestamp::parse(&imported.end) > Some(until)
        });
        let schedules = account.configuration.schedules.iter_mut().flatten();
        schedules
            .filter(|schedule| source.names.contains(&schedule.name))
            .for_each(|schedule| schedule.layers.clear());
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

/// Adds a copy of the schedule named `first` and returns the copy's name. Every level that targets the original
/// also targets the copy.
fn add_part(account: &mut TranslatedAccount, first: &str) -> String {
    let schedules = account.configuration.schedules.get_or_insert_default();
    let is_free =
        |name: &String| schedules.iter().all(|schedule| schedule.name.to_lowercase() != name.to_lowercase());
    let name = (2..).map(|number| format!("{first} / {number}")).find(is_free).unwrap_or_default();
    let original = schedules.iter().find(|schedule| schedule.name == first).cloned().unwrap_or_default();
    schedules.push(Schedule { name: name.clone(), ..original });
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
