//! The Setup section: lists of configuration objects, a page for each object, and the coverage check. `editor` has the
//! forms that change them.

mod alert_sources;
mod facts;
mod findings;
mod guide;
mod last_resort;
mod lists;
mod objects;
mod page;

use pd_api::routes::Routes;

pub(crate) fn routes() -> Routes {
    lists::routes()
        .merge(objects::routes())
        .merge(alert_sources::routes())
        .merge(guide::routes())
        .merge(last_resort::routes())
}
