//! Checks for values that `pd` accepts but the Terraform provider rejects or alters, as of provider version 3.32.

use pd_base::address::{self, PhoneNumber};
use pd_base::time::Timestamp;
use pd_wire::configuration::seconds::{DAY, HOUR};
use pd_wire::configuration::{ContactMethod, DurationValue, Layer, Policy, Schedule};

use crate::layers::seconds;

/// The time zones that the provider supports, by region.
const ZONES: [(&str, &str); 8] = [
    ("Africa", "Algiers Cairo Casablanca Harare Johannesburg Monrovia Nairobi"),
    (
        "America",
        "Argentina/Buenos_Aires Bogota Caracas Chicago Chihuahua Denver Godthab Guatemala Guyana Halifax \
         Indiana/Indianapolis Juneau La_Paz Lima Los_Angeles Mazatlan Mexico_City Monterrey Montevideo \
         New_York Phoenix Puerto_Rico Regina Santiago Sao_Paulo St_Johns Tijuana",
    ),
    (
        "Asia",
        "Almaty Baghdad Baku Bangkok Chongqing Colombo Dhaka Hong_Kong Irkutsk Jakarta Jerusalem Kabul \
         Kamchatka Karachi Kathmandu Kolkata Krasnoyarsk Kuala_Lumpur Kuwait Magadan Muscat Novosibirsk \
         Rangoon Riyadh Seoul Shanghai Singapore Srednekolymsk Taipei Tashkent Tbilisi Tehran Tokyo \
         Ulaanbaatar Urumqi Vladivostok Yakutsk Yekaterinburg Yerevan",
    ),
    ("Atlantic", "Azores Cape_Verde South_Georgia"),
    ("Australia", "Adelaide Brisbane Darwin Hobart Melbourne Perth Sydney"),
    ("Etc", "GMT+12 UTC"),
    (
        "Europe",
        "Amsterdam Athens Belgrade Berlin Bratislava Brussels Bucharest Budapest Copenhagen Dublin Helsinki \
         Istanbul Kaliningrad Kiev Lisbon Ljubljana London Madrid Minsk Moscow Paris Prague Riga Rome \
         Samara Sarajevo Skopje Sofia Stockholm Tallinn Vienna Vilnius Volgograd Warsaw Zagreb Zurich",
    ),
    (
        "Pacific",
        "Apia Auckland Chatham Fakaofo Fiji Guadalcanal Guam Honolulu Majuro Midway Noumea Pago_Pago \
         Port_Moresby Tongatapu",
    ),
];

pub(super) fn supports_zone(name: &str) -> bool {
    name.split_once('/').is_some_and(|(region, place)| {
        ZONES
            .iter()
            .any(|(known, places)| *known == region && places.split(' ').any(|candidate| candidate == place))
    })
}

/// Converts a duration to minutes, or returns `None` if it is not a whole number of minutes.
pub(super) fn minutes(length: &DurationValue) -> Option<u64> {
    Some(seconds(length)).filter(|seconds| seconds.is_multiple_of(60)).map(|seconds| seconds / 60)
}

/// Splits a phone number into its country code and national number. Returns `None` if the provider might reject the
/// number, for example because it starts with a trunk prefix.
pub(super) fn phone(method: &ContactMethod) -> Option<(u16, String)> {
    let PhoneNumber { country_code, number } = address::phone(&method.address, method.country_code).ok()?;
    let code = country_code?;
    let has_prefix = number.starts_with('0') || [1, 52].contains(&code) && number.starts_with('1');
    (!has_prefix).then_some((code, number))
}

/// Checks that the provider can express the schedule. The error names the unsupported feature.
pub(super) fn check_schedule(schedule: &Schedule) -> Result<(), &'static str> {
    require(supports_zone(&schedule.time_zone), "its time zone")?;
    require(!schedule.layers.is_empty(), "a schedule without layers")?;
    schedule.layers.iter().try_for_each(check_layer)
}

fn check_layer(layer: &Layer) -> Result<(), &'static str> {
    let is_minute = |time: &String| Timestamp::parse(time).is_some_and(|at| at.as_millis() % 60_000 == 0);
    require(layer.end.iter().chain([&layer.rotation_start]).all(is_minute), "times with seconds")?;
    require(
        (HOUR..=365 * DAY).contains(&seconds(&layer.turn)),
        "shifts shorter than an hour or longer than 365 days",
    )?;
    require(layer.time_zone.is_none(), "per-layer time zones")?;
    require(!layer.working_days, "shifts measured in working days")
}

/// Checks that the provider can express the policy. The error names the unsupported feature.
pub(super) fn check_policy(policy: &Policy) -> Result<(), &'static str> {
    let mut targets = policy.levels.iter().flat_map(|level| &level.targets);
    require(targets.all(|target| target.team.is_none()), "teams as targets")?;
    check_name(&policy.name)?;
    require(!policy.name.contains(['\\', '/', '&', '<', '>']), "its name")?;
    require(policy.teams.iter().flatten().count() <= 1, "multiple teams")?;
    require(policy.levels.iter().all(|level| minutes(&level.delay) > Some(0)), "delays with seconds")
}

/// Checks that the provider accepts the name. The provider allows only characters that are printable according to
/// Go's Unicode tables, and this check accepts a subset of those characters.
pub(super) fn check_name(name: &str) -> Result<(), &'static str> {
    let is_printable = |c: char| c == ' ' || c.is_ascii_graphic() || c.escape_debug().len() == 1;
    require(name.chars().all(is_printable), "its name")
}

fn require(condition: bool, reason: &'static str) -> Result<(), &'static str> {
    if condition { Ok(()) } else { Err(reason) }
}
