//! Irregular cron expressions that 0.4.0 accepted and the parser rejects. Heartbeats and `pd apply` files may
//! still contain them.

/// 0.4.0 replaced these names wherever they appeared, in this order.
const NAMES: [(&str, &str); 20] = [
    ("-SUN", "-7"),
    ("SUN", "0"),
    ("MON", "1"),
    ("TUE", "2"),
    ("WED", "3"),
    ("THU", "4"),
    ("FRI", "5"),
    ("SAT", "6"),
    ("JAN", "1"),
    ("FEB", "2"),
    ("MAR", "3"),
    ("APR", "4"),
    ("MAY", "5"),
    ("JUN", "6"),
    ("JUL", "7"),
    ("AUG", "8"),
    ("SEP", "9"),
    ("OCT", "10"),
    ("NOV", "11"),
    ("DEC", "12"),
];

/// Rewrites an expression such as `0,30, * * * *` as a regular one with the meaning that it had in 0.4.0.
pub(super) fn normalize(expression: &str) -> String {
    let numeric =
        NAMES.iter().fold(expression.to_uppercase(), |text, (name, number)| text.replace(name, number));
    let [minute, hour, day, month, weekday] = numeric.split_whitespace().collect::<Vec<_>>()[..] else {
        return numeric;
    };
    // A leading `+` requires a date to match both the day and the weekday.
    let (both, weekday) = weekday.split_at(usize::from(weekday.starts_with('+')));
    let [minute, hour, mut day, month] =
        [minute, hour, day, month].map(|field| without_entries(field, &[""]));
    let mut weekday = without_entries(weekday, &["", "L"]);
    // If either field was enough for a match, an empty one left the decision to the other.
    let is_restricted = |field: &str| !field.is_empty() && !field.starts_with(['*', '?']);
    if both.is_empty() && day.is_empty() && is_restricted(&weekday) {
        day.push('*');
    } else if both.is_empty() && weekday.is_empty() && is_restricted(&day) {
        weekday.push('*');
    }
    format!("{minute} {hour} {day} {month} {both}{weekday}")
}

fn without_entries(field: &str, ignored: &[&str]) -> String {
    let entries = field.split(',').filter(|entry| !ignored.contains(entry));
    entries.map(without_ignored_text).collect::<Vec<_>>().join(",")
}

/// Removes text after `W` (the nearest weekday), and between a weekday and a final `L` (the last in the month).
fn without_ignored_text(entry: &str) -> String {
    if let Some((day, _)) = entry.split_once('W') {
        return format!("{day}W");
    }
    match entry.split_once(['#', 'L']) {
        Some((weekday, _)) if entry.ends_with('L') && !weekday.is_empty() => format!("{weekday}#L"),
        _ => entry.to_owned(),
    }
}
