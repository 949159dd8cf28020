//! Phone numbers in spreadsheets, and their country codes.

use pd_base::address;

use super::problems::quote;

/// The country code for a national number, and where the code came from.
#[derive(Clone, Copy, Debug)]
pub(super) enum CountryCode {
    /// The code comes from a cell or header, so it is specific to this number.
    InFile(u16),
    /// The code comes from `--country-code`, which may not be right for every row.
    Assumed(u16),
}

/// The calling codes of countries that span several time zones.
const CODES_WITH_SEVERAL_ZONES: [u16; 6] = [1, 7, 52, 55, 61, 62];

/// The time zone of the first person whose number relied on `--country-code`. Used to detect when the flag is
/// applied to people in different countries.
#[derive(Debug, Default)]
pub(super) struct AssumedCodeZone(Option<String>);

impl AssumedCodeZone {
    pub(super) fn check(&mut self, code: u16, zone: &str) -> Result<(), String> {
        let first = self.0.get_or_insert_with(|| zone.to_owned());
        let is_same_continent = first.split('/').next() == zone.split('/').next();
        if first == zone || (is_same_continent && CODES_WITH_SEVERAL_ZONES.contains(&code)) {
            return Ok(());
        }
        Err(format!(
            "--country-code {code} may not fit people in both {first} and {zone}; enter the number with + and its country \
             code, or add a Country code column"
        ))
    }
}

/// Parses `44`, `+44` or `0044`.
pub(super) fn country_code(cell: &str) -> Result<u16, String> {
    let code = cell.trim_start_matches('+').trim().parse().ok().filter(|code| (1..=999).contains(code));
    code.ok_or_else(|| {
        format!("{} is not a calling code; use the digits after the +, such as 44", quote(cell))
    })
}

pub(super) fn is_national(cell: &str) -> bool {
    address::phone(cell, None).is_ok_and(|number| number.country_code.is_none())
}

/// Parses a phone number and rejects one that looks mangled. Spreadsheets treat phone numbers as numeric values:
/// they drop the `+` or the leading zero, and round the rest.
pub(super) fn phone(cell: &str, country_code: Option<CountryCode>) -> Result<String, String> {
    const FIX: &str = "format the column as text, and enter the number with + and its country code";
    let quoted = quote(cell);
    let is_number = cell.replace(',', ".").parse::<f64>().is_ok();
    if is_number
        && (cell.contains(['e', 'E'])
            || cell.starts_with('-')
            || cell.ends_with(".0")
            || cell.ends_with(".00"))
    {
        return Err(format!("the spreadsheet converted this phone number to {quoted}; {FIX}"));
    }
    let number = address::phone(cell, None)?;
    if let Some((number_code, CountryCode::InFile(code))) = number.country_code.zip(country_code)
        && number_code != code
    {
        return Err(format!("{quoted} contradicts the country code {code}; correct one of them"));
    }
    if let Some(international) = number.international() {
        return check_length(international);
    }
    let digits = &number.number;
    let (code, may_be_international) = match country_code {
        None => return Err(format!("{quoted} has no country code; {FIX}, or add --country-code")),
        Some(CountryCode::InFile(code)) => (code, digits.len() > 10 && digits.starts_with(&code.to_string())),
        Some(CountryCode::Assumed(code)) => {
            (code, digits.len() > 10 || digits.starts_with(&code.to_string()))
        }
    };
    if may_be_international && !digits.starts_with('0') {
        return Err(format!("{quoted} may be an international number that lost its +; {FIX}"));
    }
    // The format `(415) 555-0100` is used only for North American numbers, which never start with a zero.
    let is_north_american = digits.len() == 10 && !digits.starts_with('0');
    let is_written_as_north_american = cell.find(')') == Some(4)
        || (matches!(country_code, Some(CountryCode::Assumed(_)))
            && cell.split('-').map(str::len).eq([3, 3, 4]));
    let is_foreign =
        if code == 1 { !is_north_american } else { is_north_american && is_written_as_north_american };
    if is_foreign {
        return Err(format!("{quoted} does not look like a number of country code {code}; {FIX}"));
    }
    address::phone(cell, Some(code))?
        .international()
        .ok_or_else(|| format!("{quoted} has no country code; {FIX}"))
        .and_then(check_length)
}

/// Detects a missing or extra digit in numbers that have a fixed length: North American numbers and UK mobile
/// numbers.
fn check_length(number: String) -> Result<String, String> {
    match number
        .strip_prefix("+1")
        .or(number.strip_prefix("+44").filter(|national| national.starts_with('7')))
    {
        Some(national) if national.len() != 10 => {
            Err(format!("{} must have ten digits after its country code; correct it", quote(&number)))
        }
        _ => Ok(number),
    }
}
