//! `/app/import`: uploads a spreadsheet of people or shifts, with the parser and plan of `pd import`.
//!
//! The server stores nothing between the review and the import, so the form carries the file in a hidden field.

mod people;
mod rota;

use std::collections::BTreeMap;
use std::time::Duration;

use askama::Template;
use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{StatusCode, header};
use multer::{Constraints, Multipart, SizeLimit};
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::address;
use pd_base::zone::Zone;
use pd_domain::access::Access::{Administer, Configure};
use pd_import::spreadsheet::TableOptions;
use pd_wire::endpoint::{BodyLimit, undocumented};

use crate::context::AppContext;
use crate::frame::{Frame, SETUP};
use crate::outcome::Outcome;
use crate::picker::Suggestions;
use crate::plan_view::PlanView;
use crate::prose::Prose;
use crate::sign_in::browser::render;

/// Lower than the CLI's limit, because the file is parsed in the process that sends pages.
const FILE_BYTES_MAX: u64 = 1 << 20;
const FIELD_BYTES_MAX: u64 = 4 << 10;
const FIELDS_MAX: usize = 32;

pub(crate) fn routes() -> Routes {
    let mut routes = Routes::default();
    for (kind, access) in [(ImportKind::People, Administer), (ImportKind::Rota, Configure)] {
        let upload = undocumented("POST", kind.path(), access).limit(BodyLimit::File).budget(Duration::MAX);
        routes = routes
            .get(kind.path(), access, move |cx: AppContext| show(cx, kind))
            .add_raw(upload, move |cx: AppContext, body: Body| submit(cx, kind, body));
    }
    routes
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ImportKind {
    People,
    Rota,
}

impl ImportKind {
    fn path(self) -> &'static str {
        match self {
            Self::People => "/app/import/people",
            Self::Rota => "/app/import/rota",
        }
    }
}

enum Step {
    /// The plan, with a token that confirms it, unless there is nothing to do.
    Review(PlanView, Option<String>),
    Done(Outcome, &'static str),
}

#[derive(Default)]
struct Upload {
    file: Vec<u8>,
    /// The options, named as in `pd import`.
    fields: BTreeMap<String, String>,
    /// The token of the plan that the user has confirmed.
    confirmed: Option<String>,
}

impl Upload {
    async fn read(cx: &AppContext, body: Body) -> Result<Self, multer::Error> {
        let content_type = cx.browser.header(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let boundary = multer::parse_boundary(content_type.unwrap_or_default())?;
        let limits = SizeLimit::new()
            .per_field(FIELD_BYTES_MAX)
            .for_field("file", FILE_BYTES_MAX)
            .for_field("kept", FILE_BYTES_MAX.div_ceil(3) * 4);
        let mut parts = Multipart::with_constraints(
            body.into_data_stream(),
            boundary,
            Constraints::new().size_limit(limits),
        );
        let mut upload = Self::default();
        for _ in 0..FIELDS_MAX {
            let Some(part) = parts.next_field().await? else { break };
            let name = part.name().unwrap_or_default().to_owned();
            match (name.as_str(), part.file_name().unwrap_or_default()) {
                ("file", "") => {}
                // A newly chosen file comes later in the form than the kept one, and replaces it.
                ("file", file_name) => {
                    upload.fields.insert("name".to_owned(), file_name.to_owned());
                    upload.file = part.bytes().await?.into();
                }
                ("kept", _) => upload.file = STANDARD.decode(part.bytes().await?).unwrap_or_default(),
                ("confirm", _) => upload.confirmed = Some(part.text().await?),
                _ => _ = upload.fields.insert(name, part.text().await?.trim().to_owned()),
            }
        }
        Ok(upload)
    }

    fn text(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    fn get(&self, name: &str) -> Option<&str> {
        Some(self.text(name)).filter(|text| !text.is_empty())
    }

    fn parse<T>(
        &self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let invalid =
            |text| Error::invalid(format!("`{text}` is not valid for `--{name}`; expected {expected}"));
        self.get(name).map(|text| parse(text).ok_or_else(|| invalid(text))).transpose()
    }

    fn zone(&self) -> Result<Option<Zone>, Error> {
        let name = self.get("zone").map(address::time_zone).transpose().map_err(Error::invalid)?;
        Ok(name.map(|name| Zone::named_or_utc(&name)))
    }

    fn table_options(&self) -> Result<TableOptions, Error> {
        let rename = |line: &str| line.split_once('=').map(|(from, to)| (from.to_owned(), to.to_owned()));
        let renames =
            self.parse("column", "`HEADER=NAME` on each line", |text| text.lines().map(rename).collect())?;
        Ok(TableOptions { sheet: self.get("sheet").map(str::to_owned), renames: renames.unwrap_or_default() })
    }

    fn encoded(&self) -> String {
        STANDARD.encode(&self.file)
    }

    /// Returns a token that changes with the file, the options and the plan.
    fn token(&self, plan: &str) -> String {
        sha256_hex(&format!("{} {:?} {plan}", self.encoded(), self.fields))
    }
}

#[derive(Template)]
#[template(path = "import.html")]
struct ImportPage {
    frame: Frame,
    kind: ImportKind,
    upload: Upload,
    problems: Vec<Prose>,
    review: Option<(PlanView, Option<String>)>,
}

impl ImportPage {
    fn new(cx: &AppContext, kind: ImportKind) -> Self {
        let title = if kind == ImportKind::People { "Import people" } else { "Import a rota" }.to_owned();
        Self {
            frame: Frame { title, ..cx.frame(SETUP, "") },
            kind,
            upload: Upload::default(),
            problems: Vec::new(),
            review: None,
        }
    }
}

async fn show(cx: AppContext, kind: ImportKind) -> ApiResult {
    Ok(render(StatusCode::OK, &ImportPage::new(&cx, kind)))
}

async fn submit(cx: AppContext, kind: ImportKind, body: Body) -> ApiResult {
    let upload = Upload::read(&cx, body).await.map_err(|error| match error {
        multer::Error::FieldSizeExceeded { .. } => {
            Error::too_large("the file is larger than 1 MiB; split it, or use `pd import`")
        }
        other => Error::invalid(format!("the upload could not be read: {other}")),
    })?;
    let step = match kind {
        _ if upload.file.is_empty() => Err(Error::invalid("choose a file that is not empty")),
        ImportKind::People => people::import(&cx, &upload).await,
        ImportKind::Rota => rota::import(&cx, &upload).await,
    };
    let page = ImportPage { upload, ..ImportPage::new(&cx, kind) };
    match step {
        Ok(Step::Done(outcome, path)) => Ok(cx.done(path, outcome)),
        Ok(Step::Review(plan, token)) => {
            Ok(render(StatusCode::OK, &ImportPage { review: Some((plan, token)), ..page }))
        }
        Err(error) if error.status() == StatusCode::BAD_REQUEST => {
            let problems = error.into_errors().iter().map(Prose::new).collect();
            Ok(render(StatusCode::BAD_REQUEST, &ImportPage { problems, ..page }))
        }
        Err(error) => Err(error),
    }
}
