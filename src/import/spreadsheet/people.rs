//! Turns a spreadsheet into a list of people.

use std::collections::BTreeMap;

use pd_base::address;

use super::header::{Field, PEOPLE};
use super::problems::{Problems, quote};
use super::table::{Row, Table};
use super::{TableOptions, fold};

/// Maximum number of people in a file.
const PEOPLE_MAX: usize = 5_000;

/// Each role in the API, and its other names.
const ROLES: [(&str, &[&str]); 8] = [
    ("owner", &["account_owner"]),
    ("admin", &["administrator", "global_admin"]),
    ("user", &["manager"]),
    ("limited_user", &["responder"]),
    ("observer", &[]),
    ("read_only_user", &["stakeholder"]),
    ("read_only_limited_user", &["limited_stakeholder"]),
    ("restricted_access", &[]),
];

/// One row. `None` stands for an empty cell or a missing column.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Person {
    pub email: String,
    pub name: Option<String>,
    /// With `+` and the country code.
    pub phone: Option<String>,
    pub time_zone: Option<String>,
    pub role: Option<String>,
    pub job_title: Option<String>,
    pub teams: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct People {
    pub people: Vec<Person>,
    /// What was ignored.
    pub notes: Vec<String>,
}

/// Reads a CSV or xlsx file. `country_code` applies to phone numbers that have none.
///
/// # Errors
/// Everything that is invalid or ambiguous.
pub fn read(bytes: &[u8], options: &TableOptions, country_code: Option<u16>) -> Result<People, Problems> {
    let table = Table::read(bytes, &PEOPLE, options)?;
    let rows = &table.rows;
    if rows.is_empty() || rows.len() > PEOPLE_MAX {
        let message = format!("the file has {} people, but must have between 1 and {PEOPLE_MAX}", rows.len());
        return Err(Problems::of_file(message));
    }
    let mut problems = Problems::default();
    let mut column = |field| table.header.column(field, &mut problems);
    let columns = Columns {
        email: column(Field::Email).unwrap_or_default(),
        name: column(Field::Name),
        first_name: column(Field::FirstName),
        last_name: column(Field::LastName),
        phone: column(Field::Phone),
        time_zone: column(Field::TimeZone),
        role: column(Field::Role),
        job_title: column(Field::JobTitle),
        team: column(Field::Team),
    };
    let mut people: Vec<Person> = Vec::new();
    // The first row of each address, and its index in `people`.
    let mut seen: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    for row in rows {
        let Some(person) = columns.read(row, country_code, &mut problems) else { continue };
        let (first_row, index) = *seen.entry(fold(&person.email)).or_insert((row.number, people.len()));
        match people.get_mut(index) {
            None => people.push(person),
            // Some lists have a row for each team of a person.
            Some(first) if *first == (Person { teams: first.teams.clone(), ..person.clone() }) => {
                first.teams.extend(person.teams);
            }
            Some(_) => problems.add(
                row.place(columns.email),
                format!(
                    "{} is also in row {first_row}, with other details; remove one row",
                    quote(&person.email)
                ),
            ),
        }
    }
    let mut notes = table.ignored_notes(|column| column.field.is_some());
    if let Some((code, column)) = country_code.zip(columns.phone) {
        let is_national = |cell| address::phone(cell, None).is_ok_and(|number| number.country_code.is_none());
        let count = rows.iter().filter(|row| is_national(row.cell(column))).count();
        if count > 0 {
            notes.push(format!("phone numbers that were assumed to have country code +{code}: {count}"));
        }
    }
    problems.into_result(People { people, notes })
}

struct Columns {
    email: usize,
    name: Option<usize>,
    first_name: Option<usize>,
    last_name: Option<usize>,
    phone: Option<usize>,
    time_zone: Option<usize>,
    role: Option<usize>,
    job_title: Option<usize>,
    team: Option<usize>,
}

impl Columns {
    fn read(&self, row: &Row, country_code: Option<u16>, problems: &mut Problems) -> Option<Person> {
        let mut cell = |column: Option<usize>, parse: &dyn Fn(&str) -> Result<String, String>| {
            let column = column
                .filter(|column| !matches!(fold(row.cell(*column)).as_str(), "" | "-" | "–" | "n/a"))?;
            problems.check(row.place(column), parse(row.cell(column)))
        };
        let (name, first_name, last_name) =
            (cell(self.name, &text), cell(self.first_name, &text), cell(self.last_name, &text));
        let name = match (first_name, last_name) {
            (Some(first), Some(last)) => name.or(Some(format!("{first} {last}"))),
            // In `Vorname;Name`, the name is the last name.
            (Some(first), None) => Some(match name {
                Some(name) if name.contains(&first) => name,
                Some(last) => format!("{first} {last}"),
                None => first,
            }),
            (None, Some(last)) => Some(match name {
                Some(name) if name.contains(&last) => name,
                Some(first) => format!("{first} {last}"),
                None => last,
            }),
            (None, None) => name,
        };
        let teams = cell(self.team, &text).unwrap_or_default();
        let person = Person {
            email: String::new(),
            name,
            phone: cell(self.phone, &|number| phone(number, country_code)),
            time_zone: cell(self.time_zone, &|zone| Ok(address::time_zone(zone)?)),
            role: cell(self.role, &role),
            job_title: cell(self.job_title, &text),
            teams: teams
                .split([',', ';'])
                .map(str::trim)
                .filter(|team| !team.is_empty())
                .map(str::to_owned)
                .collect(),
        };
        let email = match row.cell(self.email) {
            "" => Err("the row has no email address; add one, or remove the row".to_owned()),
            email => address::email(email).map_err(String::from),
        };
        Some(Person { email: problems.check(row.place(self.email), email)?, ..person })
    }
}

fn text(cell: &str) -> Result<String, String> {
    if ["#N/A", "#REF!", "#NAME?", "#VALUE!", "#ERROR!", "#NOT "].iter().any(|error| cell.starts_with(error))
    {
        return Err(format!("{} is the result of a failed formula; correct the cell", quote(cell)));
    }
    if cell.contains(char::REPLACEMENT_CHARACTER) {
        return Err(format!(
            "{} has a damaged character; retype it, and save the file as UTF-8",
            quote(cell)
        ));
    }
    Ok(cell.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn role(cell: &str) -> Result<String, String> {
    let name = fold(cell).replace([' ', '-'], "_");
    let role = ROLES.iter().find(|(role, synonyms)| *role == name || synonyms.contains(&name.as_str()));
    role.map(|(role, _)| (*role).to_owned()).ok_or_else(|| {
        format!(
            "{} is not a role; use admin, manager, responder or observer, or import job titles with --column role=title",
            quote(cell)
        )
    })
}

/// Spreadsheets take phone numbers for quantities: they drop the `+` or the leading zero, and round the rest.
fn phone(cell: &str, country_code: Option<u16>) -> Result<String, String> {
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
    if let Some(international) = number.international() {
        return Ok(international);
    }
    let Some(code) = country_code else {
        return Err(format!("{quoted} has no country code; {FIX}, or add --country-code"));
    };
    let digits = &number.number;
    if !digits.starts_with('0') && (digits.len() > 10 || digits.starts_with(&code.to_string())) {
        return Err(format!("{quoted} may be an international number that lost its +; {FIX}"));
    }
    // Only North American numbers are written `(415) 555-0100`, and they never start with a zero.
    let is_north_american = digits.len() == 10 && !digits.starts_with('0');
    let is_foreign =
        if code == 1 { !is_north_american } else { is_north_american && cell.find(')') == Some(4) };
    if is_foreign {
        return Err(format!("{quoted} does not look like a number of country code {code}; {FIX}"));
    }
    address::phone(cell, Some(code))?
        .international()
        .ok_or_else(|| format!("{quoted} has no country code; {FIX}"))
}
