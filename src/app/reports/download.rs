//! Sends a report as a CSV file that is safe to open in a spreadsheet.

use axum::response::IntoResponse as _;
use http::header;
use pd_api::rest::error::{ApiResult, Error};
use pd_base::text::is_formula;
use serde::Serialize;

/// Without this mark, Excel does not read the file as UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";

pub(super) fn csv(name: &str, rows: &[impl Serialize]) -> ApiResult {
    let body = encode(rows).map_err(|error| Error::internal(error.to_string()))?;
    let disposition = format!("attachment; filename=\"{name}.csv\"");
    Ok((
        [(header::CONTENT_TYPE, "text/csv; charset=utf-8"), (header::CONTENT_DISPOSITION, &disposition)],
        body,
    )
        .into_response())
}

fn encode(rows: &[impl Serialize]) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
    let mut exact = csv::Writer::from_writer(Vec::new());
    for row in rows {
        exact.serialize(row)?;
    }
    // A second pass over the cells covers every column of every report.
    let mut safe = csv::Writer::from_writer(Vec::from(BYTE_ORDER_MARK));
    for record in csv::ReaderBuilder::new().has_headers(false).from_reader(&*exact.into_inner()?).records() {
        safe.write_record(
            record?.iter().map(|cell| if is_formula(cell) { format!("'{cell}") } else { cell.to_owned() }),
        )?;
    }
    Ok(safe.into_inner()?)
}
