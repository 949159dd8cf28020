//! The service catalog: business services, dependencies, orchestrations and tags.

mod business_services;
mod dependencies;
mod orchestrations;
mod tags;

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    business_services::routes()
        .merge(dependencies::routes())
        .merge(orchestrations::routes())
        .merge(tags::routes())
}
