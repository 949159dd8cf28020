//! Formats a plan: its changes and their effect on who is on call.

use jiff::tz::TimeZone;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::names::shorten;
use pd_wire::configuration::{Change, Field, Plan, ShiftChange, UnmanagedObject};
use pd_wire::rest::user::role_label;

use crate::output::{Tone, escape};
use crate::time_args;

/// Maximum number of items to show in a purely informational list.
const SHOWN_MAX: usize = 10;

pub(super) fn removes(change: &Change) -> bool {
    change.action == "remove"
}

/// Whether the change creates or updates a maintenance window.
pub(super) fn sets_window(change: &Change) -> bool {
    change.kind == Kind::Window.names().label && !removes(change)
}

/// The names of the existing services that the plan disables.
pub(super) fn disabled_services(plan: &Plan) -> Vec<String> {
    let disables = |field: &Field| field.path == "disabled" && field.after.as_deref() == Some("true");
    let services = plan.changes.iter().filter(|change| change.kind == Kind::Service.names().label);
    services.filter(|change| change.fields.iter().any(disables)).map(|change| change.name.clone()).collect()
}

/// Formats the changes and their effects, without the summary.
pub fn describe(plan: &Plan) -> String {
    let mut lines: Vec<String> = plan.changes.iter().flat_map(change).collect();
    if !plan.effects.is_empty() {
        lines.push(String::new());
        lines.push("On-call changes in the next four weeks:".to_owned());
        lines.extend(plan.effects.iter().flat_map(effect));
    }
    if !plan.team_impact.is_empty() {
        lines.push(String::new());
        lines.push("Effect on teams:".to_owned());
        lines.extend(plan.team_impact.iter().map(|line| format!("  {}", escape(line))));
    }
    let (removable, kept): (Vec<_>, Vec<_>) =
        plan.unnamed.iter().partition(|object| object.prune_error.is_none());
    lines.extend(unmanaged_list(&removable, "would be removed by --prune"));
    lines.extend(unmanaged_list(&kept, "cannot be removed, so --prune would fail"));
    if lines.is_empty() {
        String::new()
    } else {
        format!("{}\n\n", lines.join("\n").trim_start_matches('\n'))
    }
}

/// Lists objects that are not in the files, under a heading that ends with `outcome`.
fn unmanaged_list(objects: &[&UnmanagedObject], outcome: &str) -> Vec<String> {
    if objects.is_empty() {
        return Vec::new();
    }
    let are = if objects.len() == 1 { "is" } else { "are" };
    let heading = format!("{} {are} not in the files and {outcome}:", count_of(objects.len(), "object"));
    let items = objects.iter().map(|object| {
        let reason = object.prune_error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        escape(&format!("{} {}{reason}", object.kind, object.name))
    });
    let mut lines = vec![String::new(), heading];
    lines
        .extend(shorten(items, SHOWN_MAX, "more").iter().map(|line| Tone::Faint.paint(&format!("  {line}"))));
    lines
}

pub fn summary(plan: &Plan, dry_run: bool) -> String {
    if plan.changes.is_empty() {
        return Tone::Good.paint("nothing to do: the configuration matches the files");
    }
    let count = |action: &str| plan.changes.iter().filter(|change| change.action == action).count();
    let created = count("create");
    let changed = count("update");
    let removed = count("remove") + plan.changes.iter().map(removed_rules).sum::<usize>();
    if dry_run {
        format!("{created} to create, {changed} to change, {removed} to remove (dry run)")
    } else {
        Tone::Good.paint(&format!("{created} created, {changed} changed, {removed} removed"))
    }
}

/// Counts the event rules that a change removes. A list of rules is replaced as a whole, so the plan shows each removed
/// rule as a field, such as `event_rules["noise"]` of a service or `["noise"]` of the global list.
fn removed_rules(change: &Change) -> usize {
    let is_rule = |path: &str| path.trim_start_matches("event_rules").starts_with('[') && path.ends_with(']');
    change.fields.iter().filter(|field| field.after.is_none() && is_rule(&field.path)).count()
}

fn change(change: &Change) -> Vec<String> {
    let (sign, tone) = match change.action.as_str() {
        "create" => ("+", Tone::Good),
        "remove" => ("-", Tone::Bad),
        _ => ("~", Tone::Warning),
    };
    let head = format!("{sign} {} {}", change.kind, escape(&change.name));
    let mut lines = vec![tone.paint(head.trim_end())];
    lines.extend(change.fields.iter().map(field));
    lines
}

fn field(field: &Field) -> String {
    let path = escape(&field.path);
    let show = |value: &str| escape(if field.path == "role" { role_label(value) } else { value });
    match (field.before.as_deref().map(show), field.after.as_deref().map(show)) {
        (None, Some(after)) => format!("    {path}: {}", Tone::Good.paint(&after)),
        (Some(before), None) => format!("    {path}: {} removed", Tone::Bad.paint(&before)),
        (Some(before), Some(after)) => {
            format!("    {path}: {} -> {}", Tone::Bad.paint(&before), Tone::Good.paint(&after))
        }
        (None, None) => format!("    {path}"),
    }
}

pub fn effect(effect: &ShiftChange) -> Vec<String> {
    let zone = TimeZone::get(&effect.time_zone).unwrap_or(TimeZone::UTC);
    let at =
        |iso: &str| Timestamp::parse(iso).map_or_else(|| escape(iso), |at| time_args::short_time(at, &zone));
    let span = format!("{} to {}", at(&effect.start), at(&effect.end));
    let description = match (effect.from.as_deref().map(escape), effect.to.as_deref().map(escape)) {
        (Some(from), Some(to)) => format!("moves from {from} to {to}"),
        (None, Some(to)) => Tone::Good.paint(&format!("is now covered by {to}")),
        (Some(from), None) => format!("{}, previously {from}", Tone::Bad.paint("has nobody on call")),
        (None, None) => Tone::Bad.paint("has nobody on call"),
    };
    let name = escape(&effect.schedule);
    let zone = escape(&effect.time_zone);
    let mut lines = vec![format!("  {name}: {span} {description} ({zone})")];
    if effect.more > 0 {
        lines.push(format!("  {name}: and {} more", effect.more));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    #[test]
    fn plan_output_includes_changes_and_their_effect_on_shifts() {
        let effect = |from: Option<&str>, to: Option<&str>, more| ShiftChange {
            schedule: "primary".to_owned(),
            time_zone: "Europe/Berlin".to_owned(),
            start: "2026-01-09T18:00:00+01:00".to_owned(),
            end: "2026-01-12T09:00:00+01:00".to_owned(),
            from: from.map(str::to_owned),
            to: to.map(str::to_owned),
            more,
            ..ShiftChange::default()
        };
        let change = |action: &str, kind: &str, name: &str, fields| Change {
            action: action.to_owned(),
            kind: kind.to_owned(),
            name: name.to_owned(),
            fields,
        };
        let plan = Plan {
            changes: vec![
                change("create", "user", "ann@example.org", Vec::new()),
                change(
                    "update",
                    "schedule",
                    "primary",
                    vec![
                        Field {
                            path: "time_zone".to_owned(),
                            before: some("UTC"),
                            after: some("Europe/Berlin"),
                        },
                        Field { path: "description".to_owned(), before: None, after: some("nights") },
                    ],
                ),
                change("remove", "service", "old", Vec::new()),
            ],
            effects: vec![effect(Some("ann"), Some("bob"), 0), effect(Some("ann"), None, 3)],
            ..Plan::default()
        };
        let text = anstream::adapter::strip_str(&describe(&plan)).to_string();
        assert_eq!(
            text.trim_end(),
            "+ user ann@example.org\n\
             ~ schedule primary\n    time_zone: UTC -> Europe/Berlin\n    description: nights\n\
             - service old\n\n\
             On-call changes in the next four weeks:\n  primary: Fri 9 Jan 18:00 to Mon 12 Jan 09:00 \
             moves from ann to bob (Europe/Berlin)\n  primary: Fri 9 Jan 18:00 to Mon 12 Jan 09:00 has \
             nobody on call, previously ann (Europe/Berlin)\n  primary: and 3 more"
        );
        assert_eq!(summary(&plan, true), "1 to create, 1 to change, 1 to remove (dry run)");
        assert!(summary(&Plan::default(), false).contains("nothing to do"));
        assert_eq!(describe(&Plan::default()), "");
    }
}
