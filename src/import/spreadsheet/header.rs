//! Finds the header row of a table, and recognizes the usual names of its columns.

use super::TableOptions;
use super::problems::{Problems, column_letters, quote};
use super::table::Row;

/// The header must be among this many rows with content.
pub(super) const TITLE_ROWS_MAX: usize = 30;

/// What a column holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Field {
    Name,
    FirstName,
    LastName,
    Email,
    Phone,
    TimeZone,
    Role,
    JobTitle,
    Team,
    Schedule,
    Date,
    Week,
    Weekday,
    Start,
    StartTime,
    End,
    EndTime,
    Hours,
    Notes,
}

/// The columns of one kind of table.
pub(super) struct Vocabulary {
    /// Headers are lowercase, without spaces or punctuation, and separated by spaces.
    fields: &'static [(Field, &'static str)],
    /// A header row has at least one of these.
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
     telefon mobil téléphone",
);
const NOTES: (Field, &str) = (Field::Notes, "notes note comment comments remarks description id bemerkung");

pub(super) const PEOPLE: Vocabulary = Vocabulary {
    fields: &[
        (Field::Name, "name fullname displayname person employee employeename user nom nombre"),
        FIRST_NAME,
        LAST_NAME,
        EMAIL,
        PHONE,
        TIME_ZONE,
        (Field::Role, "role userrole rolle"),
        (Field::JobTitle, "title jobtitle position"),
        (Field::Team, "team teams"),
        NOTES,
    ],
    required: &[Field::Email],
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
        (Field::Date, "date dates shiftdate datum fecha"),
        (
            Field::Week,
            "week weekof weekstart weekstarting weekcommencing weekbeginning wc weeknumber weekno woche kw semaine",
        ),
        (Field::Weekday, "day weekday dayofweek tag wochentag jour"),
        (Field::Start, "start starts startdate startsat from begin begins shiftstart since von beginn début"),
        (Field::StartTime, "starttime fromtime begintime timefrom"),
        (Field::End, "end ends enddate endsat to until till through finish shiftend weekending bis ende fin"),
        (Field::EndTime, "endtime totime finishtime timeto"),
        (Field::Hours, "time times hours shifttime shifthours uhrzeit zeit"),
        NOTES,
    ],
    required: &[Field::Date, Field::Week, Field::Weekday, Field::Start, Field::StartTime],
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
        // `Start (UTC)` is a start.
        let name = header.split(['(', '[']).next().unwrap_or_default().to_lowercase();
        let name: String = name.chars().filter(|c| c.is_alphanumeric()).collect();
        let known = self.fields.iter().find(|(_, headers)| headers.split(' ').any(|known| known == name));
        known.map(|(field, _)| *field)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) index: usize,
    /// The header, after renaming.
    pub(super) name: String,
    pub(super) field: Option<Field>,
}

#[derive(Clone, Debug)]
pub(super) struct Header {
    pub(super) row: Row,
    /// Without those that have no header or are ignored on request.
    pub(super) columns: Vec<Column>,
}

impl Header {
    /// The first of the rows with the most known headers. A title may contain one too, as in `Date: | 4 Jan`.
    pub(super) fn find(rows: &[Row], vocabulary: &Vocabulary, options: &TableOptions) -> Option<Self> {
        let candidates = rows.iter().take(TITLE_ROWS_MAX).map(|row| Self::of(row, vocabulary, options));
        let candidates =
            candidates.filter(|header| vocabulary.required.iter().any(|field| header.has(*field)));
        candidates.rev().max_by_key(|header| (header.known_count(), header.columns.len()))
    }

    fn of(row: &Row, vocabulary: &Vocabulary, options: &TableOptions) -> Self {
        let mut columns = Vec::new();
        for (index, cell) in row.cells.iter().enumerate() {
            let name = options.renamed(cell);
            if !name.is_empty() {
                columns.push(Column { index, name: name.to_owned(), field: vocabulary.field(name) });
            }
        }
        Self { row: row.clone(), columns }
    }

    pub(super) fn known_count(&self) -> usize {
        self.columns.iter().filter(|column| column.field.is_some()).count()
    }

    fn has(&self, field: Field) -> bool {
        self.columns.iter().any(|column| column.field == Some(field))
    }

    /// The index of the column that holds this field. A second one is a problem.
    pub(super) fn column(&self, field: Field, problems: &mut Problems) -> Option<usize> {
        let mut columns = self.columns.iter().filter(|column| column.field == Some(field));
        let first = columns.next()?;
        if let Some(second) = columns.next() {
            let message = format!(
                "{} means the same as {} in column {}; rename one, or ignore it with --column 'HEADER='",
                quote(&second.name),
                quote(&first.name),
                column_letters(first.index)
            );
            problems.add(self.row.place(second.index), message);
        }
        Some(first.index)
    }

    /// Names the columns that have values but are not read.
    pub(super) fn unused_note(&self, rows: &[Row], is_used: impl Fn(&Column) -> bool) -> Option<String> {
        let width = rows.iter().map(|row| row.cells.len()).max()?;
        let mut names = Vec::new();
        for index in 0..width {
            let name = match self.columns.iter().find(|column| column.index == index) {
                Some(column) if !is_used(column) => quote(&column.name),
                None if self.row.cell(index).is_empty() => format!("{} (no header)", column_letters(index)),
                _ => continue,
            };
            if rows.iter().any(|row| !row.cell(index).is_empty()) {
                names.push(name);
            }
        }
        (!names.is_empty()).then(|| format!("ignored columns: {}", names.join(", ")))
    }
}
