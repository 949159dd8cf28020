//! Presets that fill a schedule's form with a common rotation.

use pd_base::address;
use pd_base::zone::Zone;
use pd_domain::id::UserId;
use pd_wire::configuration::DAYS;
use serde_json::{Value, json};

use super::schedule::this_monday;
use crate::context::AppContext;
use crate::editor::input::{Input, Row};
use crate::picker::PEOPLE;

const HOUR_SECONDS: i32 = 60 * 60;
/// The regions from east to west. Each has the hour in UTC that is the middle of its working day.
const REGIONS: [(&str, i32); 3] = [("Asia-Pacific", 4), ("Europe", 12), ("Americas", 20)];

#[derive(Clone, Copy, strum::Display, strum::EnumString, strum::VariantArray)]
pub(in crate::editor) enum Preset {
    Weekly,
    #[strum(serialize = "Business hours")]
    BusinessHours,
    #[strum(serialize = "Follow the sun")]
    FollowTheSun,
}

impl Preset {
    /// Replaces the form's layers, and keeps the people who are in them.
    pub(in crate::editor) fn apply(self, cx: &AppContext, form: &mut Row) {
        let typed_zone = form.input("time_zone").and_then(|input| address::time_zone(&input.text).ok());
        let zone = typed_zone.map_or_else(|| cx.reader.zone.clone(), |name| Zone::named_or_utc(&name));
        let Some(input) = form.input_mut("layers") else { return };
        let mut people: Vec<&str> = Vec::new();
        for row in input.rows.iter().filter_map(|layer| layer.input("users")).flat_map(|users| &users.rows) {
            let name = row.inputs[0].text.as_str();
            if !name.is_empty() && !people.contains(&name) {
                people.push(name);
            }
        }
        let layers = match self {
            Self::Weekly => json!([{"name": self.to_string(), "users": people}]),
            Self::BusinessHours => json!([{"name": self.to_string(), "users": people, "hours": [{}]}]),
            Self::FollowTheSun => follow_the_sun(cx, &zone, &people),
        };
        *input = Input::of(cx, input.field, &layers);
        for layer in &mut input.rows {
            layer.origin = None;
        }
    }
}

/// Returns a layer for each region that has people, with its hours in the schedule's `zone`.
fn follow_the_sun(cx: &AppContext, zone: &Zone, people: &[&str]) -> Value {
    let mut regions = Vec::from_iter(people.iter().map(|name| region_of(cx, name)));
    let mut staffed = Vec::from_iter((0..REGIONS.len()).filter(|region| regions.contains(region)));
    // Everyone is in one region if their time zones were never set, so leave it to the user to sort them.
    if staffed.len() < 2 {
        regions = (0..REGIONS.len()).cycle().take(people.len()).collect();
        staffed = (0..REGIONS.len()).collect();
    }
    let layer = |(region, shift): (usize, Shift)| {
        let members = people.iter().zip(&regions).filter(|(_, own)| **own == region).map(|(name, _)| name);
        let seconds = (shift.start_hour * HOUR_SECONDS + zone.offset(cx.now)).rem_euclid(24 * HOUR_SECONDS);
        let start = format!("{:02}:{:02}", seconds / HOUR_SECONDS, seconds % HOUR_SECONDS / 60);
        json!({
            "name": REGIONS[region].0,
            "users": Vec::from_iter(members),
            "rotation_start": this_monday(cx, &start),
            "hours": [{"days": DAYS, "start": start, "duration": format!("{}h", shift.hours)}],
        })
    };
    staffed.iter().copied().zip(divide_day(&staffed)).map(layer).collect()
}

/// Returns the index of a person's region. A name that matches nobody counts as being in UTC.
fn region_of(cx: &AppContext, name: &str) -> usize {
    let user = PEOPLE.resolve(cx, name).ok().map(|(_, id)| UserId::from(id));
    let offset = user.map_or(0, |user| cx.cx.state.user_zone_at(user, cx.now).offset(cx.now));
    match offset / HOUR_SECONDS {
        5.. => 0,
        -1..5 => 1,
        _ => 2,
    }
}

#[derive(PartialEq, Eq, Debug)]
struct Shift {
    /// In UTC.
    start_hour: i32,
    hours: i32,
}

/// Gives each of two or three regions an equal part of the day. Handoffs are halfway between their working days.
fn divide_day(regions: &[usize]) -> Vec<Shift> {
    let previous = regions.iter().cycle().skip(regions.len() - 1);
    let hours = if regions.len() == 2 { 12 } else { 8 };
    let shift = |(region, previous): (&usize, &usize)| {
        let midday = REGIONS[*region].1;
        let since_previous = (midday - REGIONS[*previous].1).rem_euclid(24);
        Shift { start_hour: (midday - since_previous / 2).rem_euclid(24), hours }
    };
    regions.iter().zip(previous).map(shift).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_cover_the_day_and_their_own_midday() {
        for regions in [&[0, 1][..], &[0, 2], &[1, 2], &[0, 1, 2]] {
            let shifts = divide_day(regions);
            let covers = |shift: &Shift, hour: i32| (hour - shift.start_hour).rem_euclid(24) < shift.hours;
            for hour in 0..24 {
                assert_eq!(
                    shifts.iter().filter(|shift| covers(shift, hour)).count(),
                    1,
                    "{regions:?} at {hour}"
                );
            }
            assert!(regions.iter().zip(&shifts).all(|(region, shift)| covers(shift, REGIONS[*region].1)));
        }
    }
}
