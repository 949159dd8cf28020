//! Telephone numbers as in PagerDuty: the country's code, and the rest of the number.

use super::{AddressError, strip, to_half_width, without_scheme};

/// The longest number that the networks carry, with the country's code (ITU-T E.164).
const DIGITS_MAX: usize = 15;
/// The shortest: an emergency number.
const DIGITS_MIN: usize = 3;
/// `00` stands for `+` before at least as many digits; shorter numbers are internal ones.
const INTERNATIONAL_DIGITS_MIN: usize = 9;
const KIND: &str = "a valid phone number";
const HINT: &str = "use the form +49 170 1234567";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PhoneNumber {
    /// Such as 49; `None` if it is not known.
    pub country_code: Option<u16>,
    /// The rest, as digits.
    pub number: String,
}

/// Parses a telephone number; `country_code` was given separately.
///
/// # Errors
/// It cannot be dialled, or the two name different countries.
pub fn phone(text: &str, country_code: Option<u16>) -> Result<PhoneNumber, AddressError> {
    let invalid = |cause: &str| AddressError::new(text, KIND, cause, HINT);
    let given = country_code.filter(|code| *code != 0);
    let plain = to_half_width(&strip(text));
    let dialled =
        without_scheme(&plain, &["tel", "phone", "mobile", "sms", "smsto", "callto"]).unwrap_or(&plain);
    let (dialled, parameters) = dialled.split_once(';').unwrap_or((dialled, ""));
    if parameters.split(';').any(|it| it.trim().to_lowercase().starts_with("ext=")) {
        return Err(extension_error(text));
    }
    if has_second_ending(dialled) {
        return Err(AddressError::new(text, KIND, "it looks like two numbers", "enter only one number"));
    }
    let mut abroad = dialled.starts_with('+');
    // `+49 (0)170`: the zero is for calls within the country.
    let dialled = if abroad { dialled.replacen("(0)", "", 1) } else { dialled.to_owned() };
    let mut digits = String::with_capacity(dialled.len());
    for c in dialled.trim_start_matches('+').chars() {
        match digit(c) {
            Some(digit) => digits.push(digit),
            None if is_separator(c) => {}
            None if matches!(c, 'x' | 'X' | 'e' | 'E' | '#') && digits.len() > DIGITS_MIN => {
                return Err(extension_error(text));
            }
            None => return Err(invalid(&format!("`{}` is not a digit", c.escape_debug()))),
        }
    }
    if let Some(rest) =
        digits.strip_prefix("00").filter(|rest| !abroad && rest.len() >= INTERNATIONAL_DIGITS_MIN)
    {
        digits = rest.to_owned();
        abroad = true;
    }
    let (country_code, number) = if abroad {
        let (code, number) = split_country_code(&digits).ok_or_else(|| invalid("the number is too short"))?;
        if let Some(given) = given.filter(|given| *given != code) {
            let cause = format!("the number starts with +{code}, but `country_code` is {given}");
            return Err(AddressError::new(text, KIND, &cause, "remove one of them"));
        }
        (Some(code), number.to_owned())
    } else {
        (given, digits)
    };
    let code_digits = country_code.map_or(0, |code| code.to_string().len());
    match number.len() {
        0 => Err(invalid("the number has no digits")),
        _ if country_code.is_some() && number.starts_with("00") => {
            Err(invalid("the country code is followed by two zeros"))
        }
        n if n < DIGITS_MIN => Err(invalid("the number is too short")),
        n if n + code_digits > DIGITS_MAX => {
            Err(invalid(&format!("the number has more than {DIGITS_MAX} digits")))
        }
        _ => Ok(PhoneNumber { country_code, number }),
    }
}

/// `+49 30 1234578 / 79` and `+49 30 1234578 (2)`: a complete number, followed by a few more digits.
fn has_second_ending(dialled: &str) -> bool {
    let digits = |part: &str| part.chars().filter_map(digit).count();
    let ending = dialled.rsplit_once('/').or_else(|| dialled.strip_suffix(')')?.rsplit_once('('));
    ending.is_some_and(|(number, ending)| digits(number) >= INTERNATIONAL_DIGITS_MIN && digits(ending) <= 3)
}

fn extension_error(text: &str) -> AddressError {
    AddressError::new(text, KIND, "extensions cannot be dialed", "use a direct number")
}

/// The digit in the usual form: people also type Arabic, Persian and Indian ones.
fn digit(c: char) -> Option<char> {
    const ZEROS: [u32; 4] = ['0' as u32, '٠' as u32, '۰' as u32, '०' as u32];
    let value = ZEROS.iter().find_map(|zero| u32::from(c).checked_sub(*zero).filter(|value| *value < 10));
    value.and_then(|value| char::from_digit(value, 10))
}

fn is_separator(c: char) -> bool {
    c.is_whitespace()
        || matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}' | '(' | ')' | '[' | ']' | '.' | '/' | '·')
}

/// Splits off the country's code. Those with one and two digits are listed; all others, also future ones, have three.
fn split_country_code(digits: &str) -> Option<(u16, &str)> {
    let two = digits.get(..2)?;
    let length = match two {
        _ if two.starts_with(['1', '7']) => 1,
        "20" | "27" | "30" | "31" | "32" | "33" | "34" | "36" | "39" | "40" | "41" | "43" | "44" | "45"
        | "46" | "47" | "48" | "49" | "51" | "52" | "53" | "54" | "55" | "56" | "57" | "58" | "60" | "61"
        | "62" | "63" | "64" | "65" | "66" | "81" | "82" | "84" | "86" | "90" | "91" | "92" | "93" | "94"
        | "95" | "98" => 2,
        _ => 3,
    };
    let (code, number) = digits.split_at_checked(length)?;
    Some((code.parse().ok()?, number))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str, code: Option<u16>) -> Result<(Option<u16>, String), String> {
        phone(text, code).map(|it| (it.country_code, it.number)).map_err(|error| error.to_string())
    }

    #[test]
    fn numbers_are_read_as_people_write_them() {
        for text in [
            "+491701234567",
            "+49 (170) 123-4567",
            "+49 (0)170 / 123 45 67",
            "0049 170 1234567",
            "tel:+49-170-1234567",
            "TEL:+49-170-1234567;phone-context=x",
            "＋４９ １７０ １２３４５６７",
            "\u{202a}+49\u{a0}170\u{2011}1234567\u{202c}",
            "<+49.170.1234567>",
            "+٤٩ ١٧٠ ١٢٣٤٥٦٧",
        ] {
            assert_eq!(read(text, None), Ok((Some(49), "1701234567".to_owned())), "{text:?}");
            assert_eq!(read(text, Some(49)), Ok((Some(49), "1701234567".to_owned())), "{text:?}");
        }
        for (text, code, expected) in [
            ("170 123456", Some(49), (Some(49), "170123456")),
            ("(555) 305-1234", Some(1), (Some(1), "5553051234")),
            ("5553051234", None, (None, "5553051234")),
            ("+1 555 305 1234", None, (Some(1), "5553051234")),
            ("+383 44 123456", None, (Some(383), "44123456")),
            ("112", None, (None, "112")),
        ] {
            assert_eq!(read(text, code), Ok((expected.0, expected.1.to_owned())), "{text}");
        }
    }

    #[test]
    fn the_rest_is_refused_with_its_cause() {
        for (text, code, cause) in [
            ("", None, "the number has no digits"),
            ("call me", None, "`c` is not a digit"),
            ("1-800-FLOWERS", None, "`F` is not a digit"),
            ("12", None, "the number is too short"),
            ("+49", None, "the number has no digits"),
            ("+49 170 1234567 ext. 12", None, "extensions cannot be dialed"),
            ("tel:+491701234567;ext=12", None, "extensions cannot be dialed"),
            ("1234567890123456", None, "the number has more than 15 digits"),
            (
                "+49 170 1234567",
                Some(1),
                "the number starts with +49, but `country_code` is 1; remove one of them",
            ),
        ] {
            let error = read(text, code).unwrap_err();
            assert!(error.starts_with(&format!("`{text}` is not a valid phone number: {cause}")), "{error}");
        }
    }

    proptest! {
        /// A stored number is read as it was stored.
        #[test]
        fn a_number_that_was_read_stays(text in "(\\+|00|tel:)?[0-9 ()/-]{1,20}", code in proptest::option::of(1u16..999)) {
            if let Ok(read) = phone(&text, code) {
                prop_assert_eq!(phone(&read.number, read.country_code), Ok(read.clone()));
            }
        }
    }
}
