//! Writes small workbooks with real date and time cells.

use std::io::{Cursor, Write as _};

use jiff::civil::{Date, DateTime, Time};

#[derive(Clone, Debug)]
pub(super) enum Cell {
    Text(String),
    CrossedOut(String),
    Date(Date),
    Time(Time),
    DateTime(DateTime),
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

/// Styles 1 to 3 are Excel's built-in formats for a date, a time, and both. Style 4 is crossed out.
const STYLES: &str = r#"<styleSheet><fonts><font></font><font><strike/></font></fonts><cellXfs><xf numFmtId="0"/>
<xf numFmtId="14"/><xf numFmtId="20"/><xf numFmtId="22"/><xf numFmtId="0" fontId="1"/></cellXfs></styleSheet>"#;
const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

pub(super) fn workbook(sheets: &[(&str, &[Vec<Cell>])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |path: &str, xml: &str| {
        let options =
            zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        archive.start_file(path, options).unwrap();
        archive.write_all(xml.as_bytes()).unwrap();
    };
    let mut names = String::new();
    let mut links = String::new();
    for (number, (name, rows)) in (1..).zip(sheets) {
        names += &format!(r#"<sheet name="{name}" sheetId="{number}" r:id="rId{number}"/>"#);
        links += &format!(
            r#"<Relationship Id="rId{number}" Type="{RELATIONSHIPS}/worksheet" Target="worksheets/sheet{number}.xml"/>"#
        );
        let rows: String = rows
            .iter()
            .map(|row| format!("<row>{}</row>", row.iter().map(xml).collect::<String>()))
            .collect();
        add(
            &format!("xl/worksheets/sheet{number}.xml"),
            &format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"),
        );
    }
    let root = format!(
        r#"<Relationship Id="rId1" Type="{RELATIONSHIPS}/officeDocument" Target="xl/workbook.xml"/>"#
    );
    add("_rels/.rels", &format!("<Relationships>{root}</Relationships>"));
    add(
        "xl/workbook.xml",
        &format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets>{names}</sheets></workbook>"#),
    );
    add("xl/_rels/workbook.xml.rels", &format!("<Relationships>{links}</Relationships>"));
    add("xl/styles.xml", STYLES);
    archive.finish().unwrap().into_inner()
}

fn xml(cell: &Cell) -> String {
    let days = |date: Date| f64::from((date - jiff::civil::date(1899, 12, 30)).get_days());
    let fraction = |time: Time| Time::midnight().duration_until(time).as_secs_f64() / 86_400.0;
    let text = |style: u8, text: &str| {
        format!(r#"<c s="{style}" t="inlineStr"><is><t>{}</t></is></c>"#, text.replace('<', "&lt;"))
    };
    let (style, value) = match cell {
        Cell::Text(plain) => return text(0, plain),
        Cell::CrossedOut(crossed_out) => return text(4, crossed_out),
        Cell::Date(date) => (1, days(*date)),
        Cell::Time(time) => (2, fraction(*time)),
        Cell::DateTime(at) => (3, days(at.date()) + fraction(at.time())),
    };
    format!(r#"<c s="{style}"><v>{value}</v></c>"#)
}
