//! Finds the header row of a table, and recognizes the usual names of its columns.

use super::TableOptions;
use super::problems::{Problems, column_letters, quote};
use super::remarks::is_zone_name;
use super::table::Row;
use super::unused::how_to_ignore;

/// Maximum number of non-empty rows to search for the header.
pub(super) const TITLE_ROWS_MAX: usize = 30;

/// The kind of data in a column.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Field {
    Name,
    FirstName,
    LastName,
    Email,
    /// A login name, which is used in place of a missing name or email address.
    Login,
    Phone,
    CountryCode,
    Slack,
    TimeZone,
    Role,
    JobTitle,
    Team,
    TeamRole,
    Schedule,
    /// The name of a shift, such as `Night`.
    Shift,
    Date,
    Week,
    /// The last day of a week.
    WeekEnding,
    Weekday,
    Start,
    StartTime,
    End,
    EndTime,
    /// A start time or a range of hours.
    Time,
    Hours,
    Notes,
}

/// The column names that are recognized in one kind of table.
pub(super) struct Vocabulary {
    /// The recognized headers for each field, as a space-separated list. Each header is lowercase, with spaces and
    /// punctuation removed.
    fields: &'static [(Field, &'static str)],
    /// A header row must have at least one of these fields.
    required: &'static [Field],
    expected: &'static str,
}

const EMAIL: (Field, &str) = (
    Field::Email,
    "email emailaddress mail workemail businessemail useremail primaryemail emailadresse correo courriel",
);
const TIME_ZONE: (Field, &str) = (Field::TimeZone, "timezone zone tz zeitzone");
const FIRST_NAME: (Field, &str) = (Field::FirstName, "firstname givenname forename vorname prénom");
const LAST_NAME: (Field, &str) = (Field::LastName, "lastname surname familyname nachname");
const PHONE: (Field, &str) = (
    Field::Phone,
    "phone phonenumber phoneno mobile mobilephone mobilenumber mobileno cell cellphone telephone tel sms handy \
     telefon mobil téléphone personalmobile workmobile businessmobile mobilephonenumber cellphonenumber cellnumber \
     smsnumber smsphone contactnumber",
);
const NOTES: (Field, &str) = (Field::Notes, "notes note comment comments remarks description id bemerkung");

pub(super) const PEOPLE: Vocabulary = Vocabulary {
    fields: &[
        (Field::Name, "name fullname displayname person employee employeename user nom nombre"),
        FIRST_NAME,
        LAST_NAME,
        EMAIL,
        (Field::Login, "username login loginname userprincipalname"),
        PHONE,
        (
            Field::CountryCode,
            "countrycode phonecountrycode callingcode countrycallingcode dialcode dialingcode diallingcode phoneprefix",
        ),
        (Field::Slack, "slack slackid slackuserid slackmemberid"),
        TIME_ZONE,
        (Field::Role, "role userrole baserole rolle"),
        (Field::JobTitle, "title jobtitle position"),
        (Field::Team, "team teams teamname teamnames"),
        (Field::TeamRole, "teamrole"),
        NOTES,
    ],
    required: &[Field::Email, Field::Login],
    expected: "a column named Email",
};

pub(super) const ROTA: Vocabulary = Vocabulary {
    fields: &[
        (
            Field::Name,
            "name fullname person who user username oncall oncallperson oncallengineer engineer responder assignee \
             assignedto employee staff mitarbeiter bereitschaft nom nombre",
        ),
        FIRST_NAME,
        LAST_NAME,
        EMAIL,
        PHONE,
        TIME_ZONE,
        (Field::Schedule, "schedule schedulename rota rotation role level tier"),
        (Field::Shift, "shift shifts shiftname shifttype schicht"),
        (Field::Date, "date dates weekend weekendof daterange shiftdate dutydate datum fecha"),
        (
            Field::Week,
            "week weekof weekstart weekstarting weekcommencing weekbeginning wc weeknumber weekno woche kw semaine",
        ),
        (Field::WeekEnding, "weekending weekendingdate"),
        (Field::Weekday, "day weekday dayofweek tag wochentag jour"),
        (
            Field::Start,
            "start starts startdate startdatetime startsat from begin begins shiftstart since von beginn début",
        ),
        (Field::StartTime, "starttime fromtime begintime timefrom"),
        (
            Field::End,
            "end ends enddate enddatetime endsat to until till through finish shiftend bis ende fin",
        ),
        (Field::EndTime, "endtime totime finishtime timeto"),
        (Field::Time, "time times shifttime uhrzeit zeit"),
        (Field::Hours, "hours shifthours"),
        NOTES,
    ],
    required: &[
        Field::Date,
        Field::Week,
        Field::WeekEnding,
        Field::Weekday,
        Field::Start,
        Field::StartTime,
        Field::Shift,
    ],
    expected: "a column named Date, Week or Start, and a row for each shift, day or week",
};

impl Vocabulary {
    pub(super) fn no_header(&self) -> Problems {
        Problems::of_file(format!(
            "no header row found: expected {}; add a header, or map yours with --column HEADER=NAME",
            self.expected
        ))
    }

    fn field(&self, header: &str) -> Option<Field> {
        let name: String =
            split_remark(header).0.to_lowercase().chars().filter(|c| c.is_alphanumeric()).collect();
        let known = self.fields.iter().find(|(_, headers)| headers.split(' ').any(|known| known == name));
        known.map(|(field, _)| *field)
    }
}

/// Splits `Start (Tokyo)` and `Start UTC` into a name and a remark.
fn split_remark(header: &str) -> (&str, &str) {
    let last_word =
        header.rfind([' ', '_']).map(|index| index + 1).filter(|index| is_zone_name(&header[*index..]));
    header.split_at(header.find(['(', '[']).or(last_word).unwrap_or(header.len()))
}

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) index: usize,
    /// The header as it appears in the file.
    pub(super) header: String,
    /// The header, after renaming.
    pub(super) name: String,
    /// Any text that follows the name in the header, such as `(Tokyo)`.
    pub(super) remark: String,
    pub(super) field: Option<Field>,
}

impl Column {
    pub(super) fn without_header(index: usize) -> Self {
        Self { index, header: String::new(), name: String::new(), remark: String::new(), field: None }
    }

    pub(super) fn describe(&self) -> String {
        if self.header.is_empty() {
            format!("{} (no header)", column_letters(self.index))
        } else {
            quote(&self.header)
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Header {
    pub(super) row: Row,
    /// The columns, excluding those that have no header or that the user chose to ignore.
    pub(super) columns: Vec<Column>,
}

impl Header {
    /// Returns the row with the most recognized headers, or the earliest such row if there is a tie. Taking the
    /// first row with any match would be wrong, because a title row such as `Date: | 4 Jan` can also contain a
    /// recognized header.
    pub(super) fn find(rows: &[Row], vocabulary: &Vocabulary, options: &TableOptions) -> Option<Self> {
        let candidates = rows.iter().take(TITLE_ROWS_MAX).map(|row| Self::from_row(row, vocabulary, options));
        let candidates =
            candidates.filter(|header| vocabulary.required.iter().any(|field| header.has(*field)));
        candidates.rev().max_by_key(|header| (header.known_count(), header.columns.len()))
    }

    fn from_row(row: &Row, vocabulary: &Vocabulary, options: &TableOptions) -> Self {
        let mut columns = Vec::new();
        for (index, cell) in row.cells.iter().enumerate() {
            let name = options.renamed(cell);
            if !name.is_empty() {
                columns.push(Column {
                    index,
                    header: cell.clone(),
                    name: name.to_owned(),
                    remark: split_remark(cell).1.to_owned(),
                    field: vocabulary.field(name),
                });
            }
        }
        Self { row: row.clone(), columns }
    }

    pub(super) fn known_count(&self) -> usize {
        self.columns.iter().filter(|column| column.field.is_some()).count()
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.columns.iter().any(|column| column.field == Some(field))
    }

    /// Returns the column that holds this field, and reports a problem if there is more than one.
    pub(super) fn column(&self, field: Field, problems: &mut Problems) -> Option<&Column> {
        let mut columns = self.columns.iter().filter(|column| column.field == Some(field));
        let first = columns.next()?;
        if let Some(second) = columns.next() {
            let message = format!(
                "{} means the same as {} in column {}; rename one, or {}",
                quote(&second.name),
                quote(&first.name),
                column_letters(first.index),
                how_to_ignore(second)
            );
            problems.add_once(self.row.place(second.index), message);
        }
        Some(first)
    }
}
