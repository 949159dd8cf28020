//! Equivalent forms of a phone number. The forms differ in whether they include a trunk prefix (dialed only within
//! a country) or the digits that some countries put before mobile numbers. The data comes from libphonenumber's
//! metadata.
//!
//! Numbers are stored as they were entered, so that configuration files and Terraform read back what they wrote.

use super::PhoneNumber;

/// Country codes whose trunk prefix is a zero. In other countries, such as Italy, a leading zero is part of the
/// number.
const TRUNK_ZERO: &[u16] = &[
    20, 27, 31, 32, 33, 40, 41, 43, 44, 46, 49, 51, 53, 54, 55, 57, 58, 60, 61, 62, 63, 64, 66, 81, 82, 84,
    86, 90, 91, 92, 93, 94, 95, 98, 211, 212, 213, 218, 231, 232, 233, 234, 243, 249, 250, 251, 252, 254,
    255, 256, 260, 261, 262, 263, 264, 265, 291, 353, 355, 358, 359, 370, 373, 374, 377, 380, 381, 382, 383,
    385, 386, 387, 389, 421, 423, 508, 590, 591, 593, 594, 595, 596, 598, 686, 850, 855, 856, 880, 886, 961,
    962, 963, 964, 966, 967, 970, 971, 972, 976, 977, 994, 995, 996,
];
/// Trunk prefixes other than a single zero, as (country code, prefix, length of the remaining number). The length
/// tells a prefix apart from a number that happens to start with the same digits.
const TRUNK_OTHERS: [(u16, &str, usize); 8] = [
    (1, "1", 10),
    (7, "8", 10),
    (36, "06", 8),
    (36, "06", 9),
    (375, "8", 9),
    (375, "80", 9),
    (692, "1", 7),
    (993, "8", 8),
];
const MEXICO: u16 = 52;
const ARGENTINA: u16 = 54;
const BRAZIL: u16 = 55;
const RWANDA: u16 = 250;

impl PhoneNumber {
    /// Returns the number in international format, such as `+447700900123` for `+44 07700 900123`, or `None` if its
    /// country is unknown.
    pub fn international(&self) -> Option<String> {
        let code = self.country_code?;
        Some(format!("+{code}{}", without_trunk_prefix(code, &self.number)))
    }

    /// Returns every equivalent way to write this number after the country code.
    pub fn spellings(&self) -> Vec<String> {
        let mut all = vec![self.number.clone()];
        if let Some(code) = self.country_code {
            for number in mobile_forms(code, &without_trunk_prefix(code, &self.number)) {
                let others = TRUNK_OTHERS
                    .iter()
                    .filter(|trunk| (trunk.0, trunk.2) == (code, number.len()))
                    .map(|trunk| trunk.1);
                let prefixes = others.chain(TRUNK_ZERO.contains(&code).then_some("0")).chain([""]);
                all.extend(prefixes.map(|prefix| format!("{prefix}{number}")));
            }
        }
        all.sort_unstable();
        all.dedup();
        all
    }
}

fn without_trunk_prefix(code: u16, number: &str) -> String {
    // Some landline numbers in Rwanda really do start with a zero.
    let has_zero = TRUNK_ZERO.contains(&code) && (code, number.len()) != (RWANDA, 8);
    let strip_trunk = |(_, prefix, length): &(u16, &str, usize)| {
        number.strip_prefix(prefix).filter(|rest| rest.len() == *length)
    };
    let other = TRUNK_OTHERS.iter().filter(|trunk| trunk.0 == code).find_map(strip_trunk);
    let number = other.or(number.strip_prefix('0').filter(|_| has_zero)).unwrap_or(number);
    // Argentine mobile numbers have a 15 after the area code when dialed domestically, and a 9 before it when
    // dialed from abroad.
    let mut areas = area_lengths(number).iter().filter(|_| (code, number.len()) == (ARGENTINA, 12));
    match areas.find(|at| number[**at..].starts_with("15")) {
        Some(&at) => format!("9{}{}", &number[..at], &number[at + 2..]),
        None => number.to_owned(),
    }
}

/// Returns the possible area code lengths for an Argentine number.
fn area_lengths(number: &str) -> &'static [usize] {
    if number.starts_with("11") { &[2] } else { &[3, 4] }
}

/// Returns the number both with and without its mobile prefix, because carriers may report either form.
fn mobile_forms(code: u16, number: &str) -> Vec<String> {
    let short = match (code, number.len()) {
        (MEXICO, 11) => number.strip_prefix('1').map(str::to_owned),
        (ARGENTINA, 11) => number.strip_prefix('9').map(str::to_owned),
        (BRAZIL, 11) => number[2..].strip_prefix('9').map(|rest| format!("{}{rest}", &number[..2])),
        (MEXICO | ARGENTINA | BRAZIL, 10) => Some(number.to_owned()),
        _ => None,
    };
    let Some(short) = short else { return vec![number.to_owned()] };
    let with = |digits: &str, at: usize| format!("{}{digits}{}", &short[..at], &short[at..]);
    let mut forms = match code {
        MEXICO => vec![with("1", 0)],
        ARGENTINA => area_lengths(&short).iter().map(|at| with("15", *at)).chain([with("9", 0)]).collect(),
        // Without the mobile prefix 9, this number would be someone else's landline.
        _ if short[2..].starts_with(['2', '3', '4', '5']) => return vec![number.to_owned()],
        _ => vec![with("9", 2)],
    };
    forms.push(short);
    forms
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use crate::address::phone;

    #[test]
    fn international_format_drops_trunk_prefix() {
        for (stored, expected) in [
            ("+44 07700 900123", "+447700900123"),
            ("+49 0170 1234567", "+491701234567"),
            ("+39 02 1234 5678", "+390212345678"),
            ("+225 07 12 34 56 78", "+2250712345678"),
            ("+250 06 123456", "+25006123456"),
            ("+250 0720 123456", "+250720123456"),
            ("+1 1 201 555 0123", "+12015550123"),
            ("+7 8 912 345 67 89", "+79123456789"),
            ("+7 812 345 67 89", "+78123456789"),
            ("+36 06 20 123 4567", "+36201234567"),
            ("+375 8 029 491 1911", "+375294911911"),
            ("+54 011 15 2345 6789", "+5491123456789"),
            ("+521 55 1234 5678", "+5215512345678"),
        ] {
            assert_eq!(phone(stored, None).unwrap().international().as_deref(), Some(expected), "{stored}");
        }
    }

    #[test]
    fn alternate_spellings_include_only_equivalent_numbers() {
        for (one, other, is_same) in [
            ("+52 55 1234 5678", "+521 55 1234 5678", true),
            ("+44 07700 900123", "+44 7700 900123", true),
            ("+54 11 2345 6789", "+54 9 11 2345 6789", true),
            ("+54 0351 15 234 5678", "+54 9 351 234 5678", true),
            ("+55 11 8765 4321", "+55 011 98765 4321", true),
            ("+7 8 912 345 67 89", "+7 912 345 67 89", true),
            ("+55 11 3765 4321", "+55 11 93765 4321", false),
            ("+39 0347 123456", "+39 347 123456", false),
            ("+49 170 1234567", "+49 1 170 1234567", false),
        ] {
            let [one, other] = [one, other].map(|text| phone(text, None).unwrap());
            assert_eq!(one.spellings().contains(&other.number), is_same, "{one:?}");
            assert_eq!(other.spellings().contains(&one.number), is_same, "{other:?}");
        }
    }

    proptest! {
        #[test]
        fn alternate_spellings_are_bounded_and_include_the_original_number(text in "\\+(1|7|36|52|54|55|250|375)(0|1|8|9|11|15){0,3}[0-9]{3,11}") {
            if let Ok(parsed) = phone(&text, None) {
                let spellings = parsed.spellings();
                prop_assert!(spellings.len() <= 9 && spellings.contains(&parsed.number), "{:?}", spellings);
            }
        }
    }
}
