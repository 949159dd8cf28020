//! Phone numbers, split into a country code and a national number as in PagerDuty.

use super::{AddressError, strip, to_half_width, without_scheme};

/// Maximum number of digits, including the country code (ITU-T E.164).
const DIGITS_MAX: usize = 15;
/// Minimum number of digits, which is the length of an emergency number.
const DIGITS_MIN: usize = 3;
/// Minimum number of digits that must follow a leading `00` for it to be read as `+`. Shorter numbers are treated
/// as internal numbers.
const INTERNATIONAL_DIGITS_MIN: usize = 9;
const KIND: &str = "a valid phone number";
const HINT: &str = "use the form +49 170 1234567";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PhoneNumber {
    /// The country code, such as 49, or `None` if it is unknown.
    pub country_code: Option<u16>,
    /// The digits after the country code.
    pub number: String,
}

/// Parses a phone number. `country_code` is the code that was entered in a separate field, if any.
///
/// # Errors
/// Returns an error if the number cannot be dialed, or if its country code conflicts with `country_code`.
pub fn phone(text: &str, country_code: Option<u16>) -> Result<PhoneNumber, AddressError> {
    let invalid = |cause: &str| AddressError::new(text, KIND, cause, HINT);
    let explicit_code = country_code.filter(|code| *code != 0);
    let plain = to_half_width(&strip(text));
    let dialed =
        without_scheme(&plain, &["tel", "phone", "mobile", "sms", "smsto", "callto"]).unwrap_or(&plain);
    let (dialed, parameters) = dialed.split_once(';').unwrap_or((dialed, ""));
    if parameters.split(';').any(|parameter| parameter.trim().to_lowercase().starts_with("ext=")) {
        return Err(extension_error(text));
    }
    if has_second_ending(dialed) {
        return Err(AddressError::new(text, KIND, "it looks like two numbers", "enter only one number"));
    }
    let mut is_international = dialed.starts_with('+');
    // In `+49 (0)170`, the zero is dialed only within the country.
    let dialed = if is_international { dialed.replacen("(0)", "", 1) } else { dialed.to_owned() };
    let mut digits = String::with_capacity(dialed.len());
    for c in dialed.trim_start_matches('+').chars() {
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
        digits.strip_prefix("00").filter(|rest| !is_international && rest.len() >= INTERNATIONAL_DIGITS_MIN)
    {
        digits = rest.to_owned();
        is_international = true;
    }
    let (country_code, number) = if is_international {
        let (code, number) = split_country_code(&digits).ok_or_else(|| invalid("the number is too short"))?;
        if let Some(explicit_code) = explicit_code.filter(|explicit_code| *explicit_code != code) {
            let cause = format!("the number starts with +{code}, but `country_code` is {explicit_code}");
            return Err(AddressError::new(text, KIND, &cause, "remove one of them"));
        }
        (Some(code), number.to_owned())
    } else {
        (explicit_code, digits)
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

/// Whether a complete number is followed by an alternative ending, as in `+49 30 1234578 / 79` or
/// `+49 30 1234578 (2)`.
fn has_second_ending(dialed: &str) -> bool {
    let digits = |part: &str| part.chars().filter_map(digit).count();
    let ending = dialed.rsplit_once('/').or_else(|| dialed.strip_suffix(')')?.rsplit_once('('));
    ending.is_some_and(|(number, ending)| digits(number) >= INTERNATIONAL_DIGITS_MIN && digits(ending) <= 3)
}

fn extension_error(text: &str) -> AddressError {
    AddressError::new(text, KIND, "extensions cannot be dialed", "use a direct number")
}

/// Converts an ASCII, Arabic-Indic, Persian or Devanagari digit to ASCII.
fn digit(c: char) -> Option<char> {
    const ZEROS: [u32; 4] = ['0' as u32, '٠' as u32, '۰' as u32, '०' as u32];
    let value = ZEROS.iter().find_map(|zero| u32::from(c).checked_sub(*zero).filter(|value| *value < 10));
    value.and_then(|value| char::from_digit(value, 10))
}

fn is_separator(c: char) -> bool {
    c.is_whitespace()
        || matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}' | '(' | ')' | '[' | ']' | '.' | '/' | '·')
}

/// Splits off the country code. The one-digit and two-digit codes are listed explicitly. All other codes, including
/// any assigned in the future, have three digits.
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
        phone(text, code)
            .map(|parsed| (parsed.country_code, parsed.number))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn parses_common_number_formats() {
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
    fn invalid_number_is_rejected_with_cause() {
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
        /// Parsing a stored number again yields the same number.
        #[test]
        fn parsing_is_idempotent(text in "(\\+|00|tel:)?[0-9 ()/-]{1,20}", code in proptest::option::of(1u16..999)) {
            if let Ok(parsed) = phone(&text, code) {
                prop_assert_eq!(phone(&parsed.number, parsed.country_code), Ok(parsed.clone()));
            }
        }
    }
}
