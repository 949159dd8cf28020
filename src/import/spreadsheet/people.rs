//! Turns a spreadsheet into a list of people.

use std::collections::BTreeMap;

use pd_base::address;

use super::header::{Column, Field, Header, PEOPLE};
use super::phones::{self, AssumedCodeZone, CountryCode};
use super::problems::{Problems, quote};
use super::table::{Row, Table};
use super::team_names::TeamNames;
use super::unused::{self, has_word};
use super::workbook::STRUCK_THROUGH;
use super::{TableOptions, fold};

/// Maximum number of people in a file.
const PEOPLE_MAX: usize = 5_000;

/// Each API role and its aliases.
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

const TEAM_ROLES: [&str; 3] = ["manager", "responder", "observer"];
/// Header remarks that are safe to ignore, such as `(work)`. Any other remark might mean that the column holds
/// someone else's contact details.
const HARMLESS_REMARKS: [&str; 14] = [
    "required",
    "optional",
    "work",
    "business",
    "personal",
    "private",
    "home",
    "mobile",
    "cell",
    "sms",
    "primary",
    "text",
    "international",
    "iana",
];
/// Header words that indicate that a column does not hold the person's own contact details.
const OTHER_CONTACTS: [&str; 6] = ["manager", "supervisor", "emergency", "assistant", "fax", "office"];
const STATUS_HEADERS: [&str; 6] = ["active", "enabled", "disabled", "suspended", "deleted", "deactivated"];
const INACTIVE: [&str; 10] = [
    "inactive",
    "disabled",
    "suspended",
    "deleted",
    "deactivated",
    "deprovisioned",
    "terminated",
    "offboarded",
    "left",
    "former",
];

/// A person read from one row. `None` means that the cell is empty or the column is missing.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Person {
    pub email: String,
    pub name: Option<String>,
    /// The phone number, including `+` and the country code.
    pub phone: Option<String>,
    /// The Slack member ID.
    pub slack: Option<String>,
    pub time_zone: Option<String>,
    pub role: Option<String>,
    pub job_title: Option<String>,
    pub teams: Vec<Membership>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Membership {
    pub team: String,
    pub role: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Options {
    pub table: TableOptions,
    /// The country code for phone numbers that do not include one.
    pub country_code: Option<u16>,
    /// The names of existing teams.
    pub teams: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct People {
    pub people: Vec<Person>,
    /// Notes about the parts of the file that were ignored.
    pub notes: Vec<String>,
}

/// Reads a CSV or xlsx file.
///
/// # Errors
/// Returns a list of everything in the file that is invalid or ambiguous.
pub fn read(bytes: &[u8], options: &Options) -> Result<People, Problems> {
    let table = Table::read(bytes, &PEOPLE, &options.table)?;
    let rows = &table.rows;
    if rows.is_empty() || rows.len() > PEOPLE_MAX {
        let message = format!("the file has {} people, but must have between 1 and {PEOPLE_MAX}", rows.len());
        return Err(Problems::of_file(message));
    }
    let mut problems = Problems::default();
    let header = with_fields_from_values(&table);
    let columns = Columns::from_header(&header, &mut problems);
    let mut people: Vec<Person> = Vec::new();
    // Maps each email address to its first row number and its index in `people`.
    let mut seen: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    let mut teams = TeamNames::default();
    let mut assumed_code_zone = AssumedCodeZone::default();
    for row in rows {
        let Some(person) = columns.read(row, options, &mut problems) else { continue };
        for Membership { team, .. } in &person.teams {
            teams.add(team, row.place(columns.team.unwrap_or_default()));
        }
        if let Some((code, zone)) = columns.assumed_code(row, options).zip(person.time_zone.as_deref()) {
            problems.check(row.place(columns.phone.unwrap_or_default()), assumed_code_zone.check(code, zone));
        }
        let (first_row, index) = *seen.entry(fold(&person.email)).or_insert((row.number, people.len()));
        match people.get_mut(index) {
            None => people.push(person),
            // Some lists have one row for each of a person's teams.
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
    teams.check(options, &mut problems);

    let assumed_code = columns.assumed_code_note(rows, options);
    let ignored = table.unused_columns(&header, |column| !matches!(column.field, None | Some(Field::Notes)));
    for column in ignored.iter().filter(|column| column.field.is_none()) {
        if let Some((content, field)) = influence(
            column,
            &table.values(column.index).collect::<Vec<_>>(),
            &columns,
            assumed_code.is_some(),
        ) {
            problems.add(header.row.place(column.index), unused::explain_influence(column, content, field));
        }
    }
    let titles: Vec<&Row> = table.titles.iter().collect();
    let notes = [unused::column_note(&ignored), unused::row_note(&titles), table.sheet_note()];
    let notes = notes.into_iter().chain([assumed_code, shared_phone_note(&people)]).flatten().collect();
    problems.into_result(People { people, notes })
}

/// Returns a note if two people have the same phone number. A team may share an on-call phone, but a duplicate is
/// more often a copy-and-paste mistake.
fn shared_phone_note(people: &[Person]) -> Option<String> {
    let mut owners: BTreeMap<&str, &str> = BTreeMap::new();
    people.iter().find_map(|person| {
        let first = owners.insert(person.phone.as_deref()?, &person.email)?;
        Some(format!("{} and {} have the same phone number", quote(first), quote(&person.email)))
    })
}

/// Resolves ambiguous headers based on the values in their columns.
fn with_fields_from_values(table: &Table) -> Header {
    let mut header = table.header.clone();
    let has_email = header.has(Field::Email);
    let has_name = [Field::Name, Field::FirstName, Field::LastName].iter().any(|field| header.has(*field));
    for column in &mut header.columns {
        let mut values = table.values(column.index);
        let is_copy = |first: &Column| {
            first.index < column.index
                && table.rows.iter().all(|row| row.cell(first.index) == row.cell(column.index))
        };
        column.field = match column.field {
            Some(Field::Login) if !has_email => Some(Field::Email),
            Some(Field::Login) if !has_name && !values.any(|value| value.contains('@')) => Some(Field::Name),
            Some(Field::Login) => Some(Field::Notes),
            // Ignore a column that duplicates an earlier phone column, as `phone` and `sms` often do.
            Some(Field::Phone)
                if table.header.columns.iter().any(|first| first.field == column.field && is_copy(first)) =>
            {
                Some(Field::Notes)
            }
            // Ignore a column that has only Slack handles, such as `@ann`, because sending a message requires a
            // member ID.
            Some(Field::Slack) if !values.any(|value| slack_id(value).is_ok()) => Some(Field::Notes),
            Some(Field::CountryCode) if !table.header.has(Field::Phone) => Some(Field::Notes),
            field => field,
        };
    }
    header
}

/// Checks whether an unused column seems relevant to paging, such as a column of phone numbers. If so, returns a
/// description of the column's contents and, where possible, a column name to map it to.
fn influence(
    column: &Column,
    values: &[&str],
    columns: &Columns,
    assumes_code: bool,
) -> Option<(&'static str, Option<&'static str>)> {
    let is_named = |words: &[&str]| words.iter().any(|word| fold(&column.header).contains(word));
    let is_phone = |value: &str| {
        let is_number =
            address::phone(value, None).is_ok() && value.bytes().filter(u8::is_ascii_digit).count() > 6;
        is_number && (value.starts_with('+') || is_named(&["phone", "mobil", "cell", "sms", "tel", "voice"]))
    };
    let is_zone = |value: &str| value.contains('/') && address::time_zone(value).is_ok();
    let is_mixed = values.iter().any(|value| fold(value) != fold(values[0]));
    if has_word(&column.header, &OTHER_CONTACTS) {
        None
    } else if columns.phone.is_none() && unused::most(values, is_phone) {
        Some(("phone numbers", Some("phone")))
    } else if columns.phone.is_some()
        && is_named(&["country", "prefix"])
        && unused::most(values, |value| phones::country_code(value).is_ok())
    {
        Some(("country codes", Some("country_code")))
    } else if assumes_code && is_mixed && is_named(&["country"]) {
        Some((
            "several countries, which need calling codes such as 44 instead of --country-code",
            Some("country_code"),
        ))
    } else if columns.time_zone.is_none() && unused::most(values, is_zone) {
        Some(("time zones", Some("zone")))
    } else if columns.role.is_none() && unused::most(values, |value| role(value).is_ok()) {
        Some(("roles", Some("role")))
    } else if values.iter().any(|value| INACTIVE.contains(&fold(value).as_str()))
        || (is_mixed && has_word(&column.header, &STATUS_HEADERS))
    {
        Some(("whether a person has left", None))
    } else {
        None
    }
}

struct Columns {
    email: usize,
    name: Option<usize>,
    first_name: Option<usize>,
    last_name: Option<usize>,
    phone: Option<usize>,
    country_code: Option<usize>,
    /// The country code from a header such as `Mobile (+44)`.
    code_in_header: Option<u16>,
    slack: Option<usize>,
    time_zone: Option<usize>,
    role: Option<usize>,
    job_title: Option<usize>,
    team: Option<usize>,
    team_role: Option<usize>,
}

impl Columns {
    fn from_header(header: &Header, problems: &mut Problems) -> Self {
        let mut code_in_header = None;
        for column in
            header.columns.iter().filter(|column| !matches!(column.field, None | Some(Field::Notes)))
        {
            let remark = column.remark.trim_matches(['(', ')', '[', ']', '*', ' ']);
            let code = phones::country_code(remark).ok().filter(|_| column.field == Some(Field::Phone));
            code_in_header = code_in_header.or(code);
            let is_harmless = fold(remark)
                .split([' ', ',', '/'])
                .all(|word| word.is_empty() || HARMLESS_REMARKS.contains(&word));
            // If the user mapped the column explicitly, unrecognized remarks in its header do not matter.
            if code.is_none() && !is_harmless && column.name == column.header {
                problems.add(header.row.place(column.index), unused::explain_remark(column, remark));
            }
        }
        let mut column = |field| header.column(field, problems).map(|column| column.index);
        Self {
            email: column(Field::Email).unwrap_or_default(),
            name: column(Field::Name),
            first_name: column(Field::FirstName),
            last_name: column(Field::LastName),
            phone: column(Field::Phone),
            country_code: column(Field::CountryCode),
            code_in_header,
            slack: column(Field::Slack),
            time_zone: column(Field::TimeZone),
            role: column(Field::Role),
            job_title: column(Field::JobTitle),
            team: column(Field::Team),
            team_role: column(Field::TeamRole),
        }
    }

    fn read(&self, row: &Row, options: &Options, problems: &mut Problems) -> Option<Person> {
        // A number that starts with + needs no country code, so the country code cell may hold something else, such
        // as `GB`.
        let has_national_number = self.phone.is_some_and(|column| phones::is_national(row.cell(column)));
        let parse_code = |cell: &str| match phones::country_code(cell) {
            Err(_) if !has_national_number => Ok(None),
            code => code.map(Some),
        };
        let in_file =
            read_cell(row, self.country_code, problems, parse_code).flatten().or(self.code_in_header);
        let code = in_file.map(CountryCode::InFile).or(options.country_code.map(CountryCode::Assumed));
        let team_role = read_cell(row, self.team_role, problems, team_role);
        let teams = read_cell(row, self.team, problems, text).unwrap_or_default();
        let teams = teams
            .split([',', ';', '|'])
            .map(|team| options.table.renamed(team.trim()))
            .filter(|team| !team.is_empty());
        let person = Person {
            email: String::new(),
            name: self.name(row, problems),
            phone: read_cell(row, self.phone, problems, |number| phones::phone(number, code)),
            slack: read_cell(row, self.slack, problems, slack_id),
            time_zone: read_cell(row, self.time_zone, problems, |zone| {
                Ok(address::regional_time_zone(zone)?)
            }),
            role: read_cell(row, self.role, problems, role),
            job_title: read_cell(row, self.job_title, problems, text),
            teams: teams.map(|team| Membership { team: team.to_owned(), role: team_role.clone() }).collect(),
        };
        let email = match row.cell(self.email) {
            "" => Err("the row has no email address; add one, or remove the row".to_owned()),
            email => text(email).and_then(|email| Ok(address::email(&email)?)),
        };
        Some(Person { email: problems.check(row.place(self.email), email)?, ..person })
    }

    fn name(&self, row: &Row, problems: &mut Problems) -> Option<String> {
        let [name, first_name, last_name] =
            [self.name, self.first_name, self.last_name].map(|column| read_cell(row, column, problems, text));
        match (first_name, last_name) {
            (Some(first), Some(last)) => name.or(Some(format!("{first} {last}"))),
            // With the headers `Vorname;Name`, the `Name` column holds the last name.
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
        }
    }

    /// Returns the `--country-code` value if the row's phone number relies on it.
    fn assumed_code(&self, row: &Row, options: &Options) -> Option<u16> {
        let has_own_code = self.code_in_header.is_some()
            || self.country_code.is_some_and(|column| !row.cell(column).is_empty());
        let is_national = self.phone.is_some_and(|column| phones::is_national(row.cell(column)));
        options.country_code.filter(|_| is_national && !has_own_code)
    }

    fn assumed_code_note(&self, rows: &[Row], options: &Options) -> Option<String> {
        let code = options.country_code?;
        let count = rows.iter().filter(|row| self.assumed_code(row, options).is_some()).count();
        (count > 0).then(|| format!("phone numbers that were assumed to have country code +{code}: {count}"))
    }
}

/// Parses a cell. Returns `None` if there is no such column, the cell is empty, or a problem was reported.
fn read_cell<T>(
    row: &Row,
    column: Option<usize>,
    problems: &mut Problems,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Option<T> {
    let column =
        column.filter(|column| !matches!(fold(row.cell(*column)).as_str(), "" | "-" | "–" | "n/a"))?;
    parse(row.cell(column)).map_err(|message| problems.add_once(row.place(column), message)).ok()
}

fn text(cell: &str) -> Result<String, String> {
    if ["#N/A", "#REF!", "#NAME?", "#VALUE!", "#ERROR!", "#NOT "].iter().any(|error| cell.starts_with(error))
    {
        return Err(format!("{} is the result of a failed formula; correct the cell", quote(cell)));
    }
    if let Some(text) = cell.strip_prefix(STRUCK_THROUGH) {
        return Err(format!("{} is crossed out; remove the row or the formatting", quote(text)));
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

fn team_role(cell: &str) -> Result<String, String> {
    let role = fold(cell);
    if TEAM_ROLES.contains(&role.as_str()) {
        return Ok(role);
    }
    Err(format!("{} is not a team role; use manager, responder or observer", quote(cell)))
}

/// Extracts the member ID from `U012AB3CD`, `<@U012AB3CD>` or a profile link.
fn slack_id(cell: &str) -> Result<String, String> {
    let is_id = |word: &&str| {
        word.len() >= 9
            && word.starts_with(['U', 'W'])
            && word.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit())
    };
    let mut ids = cell.split(|c: char| !c.is_ascii_alphanumeric()).filter(is_id);
    match (ids.next(), ids.next()) {
        (Some(id), None) => Ok(id.to_owned()),
        _ => Err(format!("{} is not a Slack member ID; use one such as U012AB3CD", quote(cell))),
    }
}
