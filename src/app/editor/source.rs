//! Warns that an object comes from a file or from Terraform, and lets its managers clear that mark.

use askama::Template;
use axum::extract::Path;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_domain::access::Access::Configure;
use pd_domain::command::Operation;
use pd_domain::system::config_source::ConfigSource;

use super::Subject;
use crate::context::AppContext;
use crate::outcome::Outcome;

pub(super) fn routes() -> Routes {
    Routes::default().post("/app/unmanage/{collection}", Configure, clear)
}

/// Renders as nothing for an object that is managed in `pd` itself.
#[derive(Default, Template)]
#[template(path = "source_notice.html")]
pub(crate) struct SourceNotice {
    source: Option<ConfigSource>,
    /// The address of the form that clears the mark.
    clear: Option<String>,
}

impl SourceNotice {
    pub(crate) fn new(cx: &AppContext, subject: &Subject) -> Self {
        Self {
            source: subject.item().and_then(|item| cx.cx.state.config_sources.get(&item)).copied(),
            clear: None,
        }
    }

    pub(crate) fn clearable(cx: &AppContext, subject: &Subject) -> Self {
        let clear = subject.is_editable(cx).then(|| cx.browser.root() + &subject.path("unmanage", &[]));
        Self { clear, ..Self::new(cx, subject) }
    }

    pub(crate) fn label(&self) -> Option<&'static str> {
        self.source.map(|source| match source {
            ConfigSource::File => "Managed by a file",
            ConfigSource::Terraform => "Managed by Terraform",
        })
    }
}

async fn clear(mut cx: AppContext, Path(collection): Path<String>) -> ApiResult {
    let subject = Subject::requested(&cx, &collection)?;
    let item = subject.item().filter(|_| subject.is_editable(&cx));
    let item =
        item.ok_or_else(|| Error::denied("only someone who manages this object can remove the mark"))?;
    cx.cx.submit(Operation::SetConfigSource { items: vec![item], source: None }, None).await?;
    Ok(cx.done(
        &subject.page(),
        Outcome::new("Mark removed. It returns if a file or Terraform applies this again."),
    ))
}
